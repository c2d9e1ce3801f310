/*
 * Preloaded into a program by tests: its system calls do, often, what they may do at any time and seldom do.
 *
 * REDLOCK_FAULT_SEED seeds the choices. Threads and servers are real, so a seed does not repeat a run.
 * With REDLOCK_FAULT_HARSH, connections are also reset, and descriptors run out.
 */
#define _GNU_SOURCE

#include <dlfcn.h>
#include <errno.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum fault { PARTIAL, AGAIN, INTERRUPTED, FALSE_EVENT, LATE_EVENT, LATE_THREAD, RESET, NO_DESCRIPTOR, FAULTS };

static const struct {
    const char *name;
    unsigned per_mille;
} faults[FAULTS] = {
    {"partial", 400},    {"again", 100},       {"interrupted", 100}, {"false-event", 300},
    {"late-event", 200}, {"late-thread", 100}, {"reset", 5},         {"no-descriptor", 300},
};

static _Atomic uint64_t state;
static atomic_uint counts[FAULTS];
static int is_harsh;
/* The epoll that watches sockets. Dispatch has another one, and takes the data of an event for a pointer. */
static atomic_int poller = -1;

__attribute__((constructor)) static void start(void) {
    const char *seed = getenv("REDLOCK_FAULT_SEED");
    state = seed ? strtoull(seed, NULL, 10) : 0;
    is_harsh = getenv("REDLOCK_FAULT_HARSH") != NULL;
}

__attribute__((destructor)) void redlock_fault_shim_report(void) {
    for (int fault = 0; fault < FAULTS; fault++) {
        if (counts[fault] > 0) dprintf(STDOUT_FILENO, "fault %s %u\n", faults[fault].name, counts[fault]);
    }
}

/* A number below the limit, by SplitMix64. */
static uint64_t below(uint64_t limit) {
    uint64_t bits = state += 0x9e3779b97f4a7c15;
    bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9;
    bits = (bits ^ bits >> 27) * 0x94d049bb133111eb;
    return (bits ^ bits >> 31) % limit;
}

static int happens(enum fault fault) {
    if ((fault >= RESET && !is_harsh) || below(1000) >= faults[fault].per_mille) return 0;
    counts[fault]++;
    return 1;
}

static int fail(int number) {
    errno = number;
    return -1;
}

/* Returns the error of a transfer, or 0. It may lower the count, and prefers small ones, which split replies. */
static int disturb(int descriptor, size_t *count) {
    if (happens(AGAIN)) return EAGAIN;
    if (happens(INTERRUPTED)) return EINTR;
    if (happens(RESET)) {
        shutdown(descriptor, SHUT_RDWR);
        return ECONNRESET;
    }
    size_t most = (size_t)1 << below(10);
    if (most < *count && happens(PARTIAL)) *count = 1 + below(most);
    return 0;
}

ssize_t send(int descriptor, const void *bytes, size_t count, int flags) {
    int error = disturb(descriptor, &count);
    return error ? fail(error) : syscall(SYS_sendto, descriptor, bytes, count, flags, NULL, 0);
}

ssize_t recv(int descriptor, void *bytes, size_t count, int flags) {
    int error = disturb(descriptor, &count);
    return error ? fail(error) : syscall(SYS_recvfrom, descriptor, bytes, count, flags, NULL, NULL);
}

int socket(int family, int type, int protocol) {
    return happens(NO_DESCRIPTOR) ? fail(EMFILE) : (int)syscall(SYS_socket, family, type, protocol);
}

int epoll_ctl(int epoll, int operation, int descriptor, struct epoll_event *event) {
    struct stat file;
    if (fstat(descriptor, &file) == 0 && S_ISSOCK(file.st_mode)) poller = epoll;
    return (int)syscall(SYS_epoll_ctl, epoll, operation, descriptor, event);
}

int epoll_wait(int epoll, struct epoll_event *events, int room, int timeout) {
    /* Earlier events. Their causes may be gone, and their sockets closed. */
    static _Thread_local struct epoll_event earlier[16];
    if (epoll == poller && happens(INTERRUPTED)) return fail(EINTR);
    int count = epoll_pwait(epoll, events, room, timeout, NULL);
    if (epoll != poller || count <= 0) return count;
    struct epoll_event old = earlier[below(16)];
    int chosen = (int)below((uint64_t)count);
    earlier[below(16)] = events[chosen];
    /* The next wait reports it again. */
    if (happens(LATE_EVENT)) events[chosen] = events[--count];
    if (old.events != 0 && count < room && happens(FALSE_EVENT)) events[count++] = old;
    if (happens(LATE_THREAD)) usleep((useconds_t)below(2000));
    return count;
}

/* The threads of Dispatch wait for work here. So a continuation runs late. */
int sem_timedwait(sem_t *semaphore, const struct timespec *deadline) {
    int (*real)(sem_t *, const struct timespec *) = dlsym(RTLD_NEXT, "sem_timedwait");
    int result = real(semaphore, deadline);
    if (result == 0 && happens(LATE_THREAD)) usleep((useconds_t)below(2000));
    return result;
}
