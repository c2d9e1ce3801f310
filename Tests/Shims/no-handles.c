/* Preloaded into a program by tests: kcmp and pidfd_send_signal are forbidden, as in some containers. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <sys/syscall.h>

long syscall(long number, long a, long b, long c, long d, long e, long f) {
    if (number == SYS_kcmp || number == SYS_pidfd_send_signal) {
        errno = EPERM;
        return -1;
    }
    return ((long (*)(long, ...))dlsym(RTLD_NEXT, "syscall"))(number, a, b, c, d, e, f);
}
