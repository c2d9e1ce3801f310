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
// macOS has no sigtimedwait, and sigwait does not report the sender of a signal. So this version catches the signal
// with a handler, while pselect temporarily unblocks the signal.
#include <pthread.h>
#include <stddef.h>
#include <sys/select.h>

static pthread_t taker;
// The buffer into which the handler copies the signal's info; NULL while no thread waits in cprocess_take_signal.
static siginfo_t *volatile taken;
static struct sigaction before[NSIG];

static void take(int number, siginfo_t *info, void *context) {
    (void)context;
    if (taken != NULL && pthread_equal(pthread_self(), taker)) {
        *taken = *info;
    } else if (before[number].sa_handler == cprocess_die_of) {
        // The signal reached a thread that is not waiting in cprocess_take_signal. Run the handler that this one
        // temporarily replaced.
        cprocess_die_of(number);
    } else if (taken != NULL) {
        pthread_kill(taker, number);
    }
}

static void install(int number, struct sigaction *old) {
    struct sigaction action = {.sa_sigaction = take, .sa_flags = SA_SIGINFO | SA_RESTART};
    // Block all signals in the handler, so that each wait consumes only one signal.
    sigfillset(&action.sa_mask);
    sigaction(number, &action, old);
}

// Whether this signal's handler stays installed after cprocess_take_signal returns. SIGCHLD and SIGWINCH are ignored by
// default, so restoring their default action would discard a pending signal.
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
