#define _GNU_SOURCE
#include "CRedlockProcess.h"

#if defined(__linux__) && !defined(PORTABLE)
void cprocess_expect_children(void) {
    signal(SIGCHLD, SIG_DFL);
}

int cprocess_take_signal(const sigset_t *signals, siginfo_t *info, const struct timespec *limit) {
    return sigtimedwait(signals, info, limit);
}
#else
// macOS has no sigtimedwait, and sigwait does not say who sent a signal. So a handler takes the signal while pselect
// unblocks it.
#include <pthread.h>
#include <stddef.h>
#include <sys/select.h>

static pthread_t taker;
// Where the handler puts the signal; NULL while no signal is asked for.
static siginfo_t *volatile taken;
static struct sigaction before[NSIG];

static void take(int number, siginfo_t *info, void *context) {
    (void)context;
    if (taken != NULL && pthread_equal(pthread_self(), taker)) {
        *taken = *info;
    } else if (before[number].sa_handler == cprocess_die_of) {
        // Another thread has unblocked the signal, and expects the usual handler.
        cprocess_die_of(number);
    } else if (taken != NULL) {
        pthread_kill(taker, number);
    }
}

static void install(int number, struct sigaction *old) {
    struct sigaction action = {.sa_sigaction = take, .sa_flags = SA_SIGINFO | SA_RESTART};
    // One wait takes one signal.
    sigfillset(&action.sa_mask);
    sigaction(number, &action, old);
}

// The default action of these signals is to ignore them, and setting it discards a pending one. So the handler stays.
static int keeps_handler(int number) {
    return number == SIGCHLD || number == SIGWINCH;
}

void cprocess_expect_children(void) {
    install(SIGCHLD, NULL);
}

int cprocess_take_signal(const sigset_t *signals, siginfo_t *info, const struct timespec *limit) {
    sigset_t mask;
    pthread_sigmask(SIG_SETMASK, NULL, &mask);
    info->si_signo = -1;
    taker = pthread_self();
    taken = info;
    for (int number = 1; number < NSIG; number++) {
        if (sigismember(signals, number) != 1) continue;
        sigdelset(&mask, number);
        install(number, keeps_handler(number) ? NULL : &before[number]);
    }
    pselect(0, NULL, NULL, NULL, limit, &mask);
    for (int number = 1; number < NSIG; number++) {
        if (sigismember(signals, number) == 1 && !keeps_handler(number)) sigaction(number, &before[number], NULL);
    }
    taken = NULL;
    return info->si_signo;
}
#endif
