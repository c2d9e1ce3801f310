// Access to other processes.
#define _GNU_SOURCE
#include "CRedlockProcess.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

bool cprocess_is_proc_ours(void) {
    char id[16] = {0};
    return readlink("/proc/self", id, sizeof id - 1) > 0 && atoi(id) == getpid();
}

#ifdef __linux__
#include <linux/kcmp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

bool cprocess_adopt_orphans(void) {
    return prctl(PR_SET_CHILD_SUBREAPER, 1) == 0;
}

int cprocess_open(pid_t id) {
    return (int)syscall(SYS_pidfd_open, id, 0);
}

int cprocess_signal(int handle, pid_t id, int number) {
    if (handle >= 0 && syscall(SYS_pidfd_send_signal, handle, number, NULL, 0) == 0) return 0;
    // Any other error may come from a sandbox that forbids the call.
    if (handle >= 0 && errno == ESRCH) return ESRCH;
    return kill(id, number) == 0 ? 0 : errno;
}

bool cprocess_is_other_file(pid_t id, int theirs, int ours) {
    return syscall(SYS_kcmp, id, getpid(), KCMP_FILE, (long)theirs, (long)ours) > 0;
}
#else
bool cprocess_adopt_orphans(void) {
    return false;
}

int cprocess_open(pid_t id) {
    (void)id;
    return -1;
}

int cprocess_signal(int handle, pid_t id, int number) {
    (void)handle;
    return kill(id, number) == 0 ? 0 : errno;
}

bool cprocess_is_other_file(pid_t id, int theirs, int ours) {
    (void)id, (void)theirs, (void)ours;
    return false;
}
#endif
