// Process functions that cannot be written in Swift: the steps between fork and exec, and reading the command line
// arguments where /proc is not mounted (Swift's runtime reads them from /proc).
//
// This target is separate from RedlockPlatform so that the library does not link it. With PORTABLE defined, POSIX calls
// replace the Linux-specific ones. Features without a POSIX equivalent are marked "Linux only", and do nothing on other
// systems.
#ifndef REDLOCK_CPROCESS_H
#define REDLOCK_CPROCESS_H

#include <signal.h>
#include <stdbool.h>
#include <sys/types.h>
#include <time.h>

// The arguments of this process, as passed to `main`. The count is 0 if the loader does not pass the arguments to
// constructor functions.
struct cprocess_words {
    int count;
    char *const *words;
};
struct cprocess_words cprocess_words(void);

// Overwrites the credentials of URLs in the command line that `ps` shows. Copy the arguments first.
void cprocess_hide_credentials(void);

// Keeps this process from writing a core file, which would contain its passwords. cprocess_start gives each child the
// limit that this process had before.
void cprocess_forbid_core_file(void);

// Special values for a child's standard stream. cprocess_nothing opens /dev/null. cprocess_unchanged inherits the
// stream from this process, even if the stream is closed.
enum { cprocess_nothing = -1, cprocess_unchanged = -2 };

// The memory that a watchdog process shares with its owner, the process that starts it. See Watchdog.swift.
struct cprocess_watchdog;
#define CPROCESS_WATCHDOG_NAME "lock-watchdog"

// The status of a command that has neither exited nor stopped.
enum { cprocess_running = -1 };

struct cprocess_watchdog_report {
    pid_t command;
    int status;         // the command's status from waitpid, or cprocess_running
    unsigned sequence;  // rises before and after the watchdog reaps children, as in a seqlock
    bool has_expired;   // the deadline has passed, so the watchdog kills all descendants
    bool is_finished;   // no descendant is left, so the watchdog exits
};

// Returns NULL and sets errno on failure.
struct cprocess_watchdog *cprocess_watchdog_create(void);
void cprocess_watchdog_destroy(struct cprocess_watchdog *shared);
void cprocess_watchdog_set_deadline(struct cprocess_watchdog *shared, long nanoseconds_from_now);
struct cprocess_watchdog_report cprocess_watchdog_report(const struct cprocess_watchdog *shared);
// Resets the reported status to cprocess_running, unless it has changed from `status` meanwhile.
void cprocess_watchdog_acknowledge_stop(struct cprocess_watchdog *shared, int status);
// Lets the watchdog reap the processes that it has killed at the deadline. Returns true the first time.
bool cprocess_watchdog_acknowledge_expiry(struct cprocess_watchdog *shared);
// Whether the command's process group has members. Once that is false, it stays false, because an unrelated process
// may get the group's number.
bool cprocess_watchdog_has_group(struct cprocess_watchdog *shared);
// Makes the watchdog kill all descendants from its next signal on.
void cprocess_watchdog_request_kill(struct cprocess_watchdog *shared);
// Makes the watchdog exit at its next signal, and leave the descendants running.
void cprocess_watchdog_dismiss(struct cprocess_watchdog *shared);

struct cprocess_start {
    char *const *arguments;    // NULL-terminated; the first is the program, looked up in PATH as in a shell
    char *const *environment;  // NULL-terminated
    int descriptors[3];        // for standard input, output and error
    const int *withheld;       // descriptors that the child does not inherit, whether open or not; ends with -1
    int own_session;           // 1: start a new Unix session; 0: start a new process group in the current session
    sigset_t mask;             // signals that are initially blocked in the child
    sigset_t ignored;          // signals that are initially ignored in the child
    sigset_t defaults;         // signals that are reset to the default action in the child
    int death_signal;          // sent to the child when the thread that started it exits; 0 for none. Linux only
    struct cprocess_watchdog *watchdog;  // if not NULL, the child is a watchdog, and its child runs the program
};

// Starts a program. Returns 0 and stores the child's process ID in `id`, or returns an errno value.
//
// If the file is a script without `#!`, it is run by /bin/sh, as in a shell.
int cprocess_start(const struct cprocess_start *how, pid_t *id);

// Makes this process a subreaper: it adopts orphaned descendants, and so is notified when they exit. Returns false on
// systems other than Linux, and in a sandbox that forbids the call.
bool cprocess_adopt_orphans(void);

// Whether /proc shows the process IDs of this process's namespace.
bool cprocess_is_proc_ours(void);

// Returns a pidfd, which keeps meaning this process when its ID is reused. Check the process's identity between this
// call and cprocess_signal, and close the pidfd. Returns -1 where there is none: before Linux 5.3, in gVisor and on
// other systems. The signal then goes to the ID, just after that check.
int cprocess_open(pid_t id);
// Returns 0 or an errno value.
int cprocess_signal(int handle, pid_t id, int number);

// Whether the kernel confirms that the descriptor of process `id` is another open file than that of this process.
// Containers often forbid the question. Linux only.
bool cprocess_is_other_file(pid_t id, int theirs, int ours);

// Gets the signals that this thread blocks and the signals that this process ignores. `defaults` receives all signals
// that are not ignored.
void cprocess_signals(sigset_t *blocked, sigset_t *ignored, sigset_t *defaults);

// Ensures that a blocked SIGCHLD stays pending, whatever signal action this process inherited.
void cprocess_expect_children(void);

// Creates a timeout for cprocess_take_signal. Written in C because the timespec initializers that Swift sees depend on
// the order in which it loads modules.
static inline struct timespec cprocess_timespec(long nanoseconds) {
    return (struct timespec){.tv_sec = nanoseconds / 1000000000, .tv_nsec = nanoseconds % 1000000000};
}

// Waits for one of these blocked signals, like sigtimedwait, and returns its number, or -1 on timeout. A NULL limit
// waits forever. Only one thread of a process may call this function.
int cprocess_take_signal(const sigset_t *signals, siginfo_t *info, const struct timespec *limit);

// Terminates this process with the given signal. PID 1 exits with 128 + number instead.
__attribute__((noreturn)) void cprocess_die_of(int number);

// Installs cprocess_die_of as the signal's handler, because PID 1 ignores signals that have no handler.
void cprocess_end_on(int number);

// Accessors for siginfo_t members that are macros. The first returns whether the kernel sent the signal, as it does for
// Ctrl-C in a terminal. The second returns the sender's PID or the PID that waitid reported; 0 for none.
int cprocess_is_from_kernel(const siginfo_t *signal);
pid_t cprocess_child(const siginfo_t *report);

#endif
