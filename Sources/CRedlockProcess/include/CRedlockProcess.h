// Functions for a program that runs another, which Swift cannot provide: the steps between fork and exec, and the
// command line arguments where there is no /proc, from which Swift's runtime reads them.
//
// It is the C part of the module Platform, and apart from it so that the library does not link it. With PORTABLE, it
// uses POSIX calls in place of those of Linux. What POSIX has no call for is marked "Linux only", and does nothing
// elsewhere.
#ifndef REDLOCK_CPROCESS_H
#define REDLOCK_CPROCESS_H

#include <signal.h>
#include <stdbool.h>
#include <sys/types.h>
#include <time.h>

// The arguments of this process, as `main` gets them. The count is 0 if the loader does not pass them to
// constructors.
struct cprocess_words {
    int count;
    char *const *words;
};
struct cprocess_words cprocess_words(void);

// Values in place of a descriptor: /dev/null, or the descriptor with the same number in this process, even if it is
// closed.
enum { cprocess_nothing = -1, cprocess_unchanged = -2 };

struct cprocess_start {
    char *const *arguments;    // ends with NULL; the first is searched for as a shell does
    char *const *environment;  // ends with NULL
    int descriptors[3];        // for standard input, output and error
    int own_session;           // 1: a session of its own; 0: a process group of its own in this session
    sigset_t mask;             // signals that are blocked at its start
    sigset_t ignored;          // signals that are ignored at its start
    sigset_t defaults;         // signals with the default action at its start
    int death_signal;          // its signal when the thread that started it ends; 0 for none. Linux only
};

// Starts a program. Returns 0 and sets its process id, or returns an errno.
//
// If the file is a script without `#!`, /bin/sh runs it, as shells do.
int cprocess_start(const struct cprocess_start *how, pid_t *id);

// Makes this process the parent of its descendants whose parents end, so that it learns of their end.
// Returns false on other systems than Linux, and in a sandbox that forbids it.
bool cprocess_adopt_orphans(void);

// Has the kernel kill a process group when this process ends, however it ends, unless it is untethered before. Without
// two free descriptors it has no effect. Linux only.
struct cprocess_tether {
    int ends[2];
};
struct cprocess_tether cprocess_tether(pid_t group);
void cprocess_untether(struct cprocess_tether tether);

// The signals that this thread blocks, and those that this process ignores. All other signals are in `defaults`.
void cprocess_signals(sigset_t *blocked, sigset_t *ignored, sigset_t *defaults);

// Lets SIGCHLD stay pending while it is blocked, whatever action this process inherited.
void cprocess_expect_children(void);

// A limit for cprocess_take_signal. Which initializers of timespec Swift sees depends on the order in which it loads modules.
static inline struct timespec cprocess_timespec(long nanoseconds) {
    return (struct timespec){.tv_sec = nanoseconds / 1000000000, .tv_nsec = nanoseconds % 1000000000};
}

// Takes one of these blocked signals, as sigtimedwait does, and returns its number. Returns -1 if the limit comes first;
// NULL is no limit. Only one thread of a process may call it.
int cprocess_take_signal(const sigset_t *signals, siginfo_t *info, const struct timespec *limit);

// Ends this process by a signal, without a core dump. Process 1 exits with 128 + n instead.
__attribute__((noreturn)) void cprocess_die_of(int number);

// Installs cprocess_die_of as the handler, because process 1 ignores a signal that has none.
void cprocess_end_on(int number);

// Members of siginfo_t that are macros: whether the kernel sent a signal, as it does for the keys of a terminal, and
// the process that sent it or that waitid reported, 0 for none.
int cprocess_is_from_kernel(const siginfo_t *signal);
pid_t cprocess_child(const siginfo_t *report);

#endif
