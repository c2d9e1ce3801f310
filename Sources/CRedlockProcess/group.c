#define _GNU_SOURCE
#include "CRedlockProcess.h"

#ifdef __linux__
#include <fcntl.h>
#include <sys/prctl.h>
#include <unistd.h>

bool cprocess_adopt_orphans(void) {
    return prctl(PR_SET_CHILD_SUBREAPER, 1) == 0;
}

// Makes the kernel kill `group` when this process exits. Uses a pipe with O_ASYNC: closing one end sends a signal (here
// SIGKILL) to the owner of the other end (here `group`). Both ends are set up, because the kernel may close them in
// either order.
struct cprocess_tether cprocess_tether(pid_t group) {
    struct cprocess_tether tether = {{-1, -1}};
    if (pipe2(tether.ends, O_CLOEXEC) != 0) return tether;
    for (int end = 0; end < 2; end++) {
        fcntl(tether.ends[end], F_SETSIG, SIGKILL);
        fcntl(tether.ends[end], F_SETFL, O_ASYNC);
    }
    // Set the owner last, because gVisor sends the signal as soon as O_ASYNC is set on an end that is ready.
    for (int end = 0; end < 2; end++) fcntl(tether.ends[end], F_SETOWN, -group);
    return tether;
}

void cprocess_untether(struct cprocess_tether tether) {
    if (tether.ends[0] < 0) return;
    for (int end = 0; end < 2; end++) fcntl(tether.ends[end], F_SETFL, 0);
    for (int end = 0; end < 2; end++) close(tether.ends[end]);
}
#else
bool cprocess_adopt_orphans(void) {
    return false;
}

struct cprocess_tether cprocess_tether(pid_t group) {
    (void)group;
    return (struct cprocess_tether){{-1, -1}};
}

void cprocess_untether(struct cprocess_tether tether) {
    (void)tether;
}
#endif
