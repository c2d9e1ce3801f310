#include "CRedlockProcess.h"

// Turns this new child of `parent` into a watchdog, which forks the command's process. Returns 0 in the command's
// process, or an errno value if that process cannot be created. Otherwise does not return, and closes `report`.
// All signals must be blocked.
int cprocess_watchdog_fork(struct cprocess_watchdog *shared, pid_t parent, int report);
