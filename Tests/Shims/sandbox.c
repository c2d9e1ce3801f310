/* Preloaded into a program by tests: prctl is forbidden, as in some sandboxes. */
#include <errno.h>

int prctl(int option, ...) {
    (void)option;
    errno = EPERM;
    return -1;
}
