/* Preloaded into the command by tests: opens a descriptor without close-on-exec beside each socket, as a careless
 * library would. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

int socket(int family, int type, int protocol) {
    (void)open("/dev/null", O_RDONLY);
    return (int)syscall(SYS_socket, family, type, protocol);
}
