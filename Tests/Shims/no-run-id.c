/* Preloaded into redis-server by tests: its replies to INFO have no run_id, like those of Dragonfly. */
#define _GNU_SOURCE
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

/* Replies are in writable buffers. */
static void hide(const void *bytes, size_t count) {
    char *field = memmem(bytes, count, "\nrun_id:", 8);
    if (field) field[1] = 'x';
}

ssize_t write(int descriptor, const void *bytes, size_t count) {
    hide(bytes, count);
    return syscall(SYS_write, descriptor, bytes, count);
}

ssize_t writev(int descriptor, const struct iovec *parts, int count) {
    for (int index = 0; index < count; index++) hide(parts[index].iov_base, parts[index].iov_len);
    return syscall(SYS_writev, descriptor, parts, count);
}
