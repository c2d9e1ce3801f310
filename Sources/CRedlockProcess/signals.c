#define _GNU_SOURCE
#include "CRedlockProcess.h"

#include <pthread.h>
#include <stddef.h>
#include <unistd.h>

void cprocess_signals(sigset_t *blocked, sigset_t *ignored, sigset_t *defaults) {
    pthread_sigmask(SIG_SETMASK, NULL, blocked);
    sigemptyset(ignored);
    sigemptyset(defaults);
    for (int number = 1; number < NSIG; number++) {
        struct sigaction action;
        // sigaction fails for the signal numbers that glibc reserves.
        if (sigaction(number, NULL, &action) != 0) continue;
        sigaddset(action.sa_handler == SIG_IGN ? ignored : defaults, number);
    }
}

void cprocess_die_of(int number) {
    signal(number, SIG_DFL);
    raise(number);
    sigset_t one;
    sigemptyset(&one);
    sigaddset(&one, number);
    pthread_sigmask(SIG_UNBLOCK, &one, NULL);
    // Reached only as PID 1 of a container, which the signal does not kill.
    _exit(128 + number);
}

void cprocess_end_on(int number) {
    struct sigaction action = {.sa_handler = cprocess_die_of};
    sigfillset(&action.sa_mask);
    sigaction(number, &action, NULL);
}

int cprocess_is_from_kernel(const siginfo_t *signal) {
#if defined(__linux__) && !defined(PORTABLE)
    return signal->si_code == SI_KERNEL;
#else
    return signal->si_pid == 0 && signal->si_code != SI_USER && signal->si_code != SI_QUEUE;
#endif
}

pid_t cprocess_child(const siginfo_t *report) {
    return report->si_pid;
}
