// The watchdog process; see Watchdog.swift for its rule. It is forked from a process with threads and never calls exec,
// so it cannot use the Swift runtime, whose locks another thread may have held. (fork resets the locks of malloc.)
#define _GNU_SOURCE
#include "watchdog.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <termios.h>
#include <unistd.h>

#ifdef __linux__
#include <sys/prctl.h>
static const clockid_t boot_clock = CLOCK_BOOTTIME;
#else
static const clockid_t boot_clock = CLOCK_MONOTONIC;
#endif

// The longest wait, in nanoseconds. Without prctl, only polling shows that the owner has died.
static const long longest_wait = 1000000000;
// The owner opens only descriptors below this number.
static const int descriptor_limit = 1024;
// No process ID is higher.
static const pid_t highest_id = 1 << 22;

// The memory that the watchdog shares with its owner. See cprocess_watchdog_report.
struct cprocess_watchdog {
    atomic_long deadline;
    atomic_int command;
    atomic_int status;
    atomic_uint sequence;
    atomic_bool has_expired;
    atomic_bool is_finished;
    atomic_bool is_expiry_acknowledged;
    atomic_bool has_group;
    atomic_bool is_kill_requested;
    atomic_bool is_dismissed;
};

// What the watchdog process knows. Set once, after the fork.
static pid_t owner;
static pid_t owner_group;
static pid_t command;
static bool is_proc_ours;

static long now(void) {
    struct timespec time;
    clock_gettime(boot_clock, &time);
    return time.tv_sec * 1000000000 + time.tv_nsec;
}

// MARK: - In the owner

struct cprocess_watchdog *cprocess_watchdog_create(void) {
    struct cprocess_watchdog *shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANON, -1, 0);
    if (shared == MAP_FAILED) return NULL;
    shared->status = cprocess_running;
    return shared;
}

void cprocess_watchdog_destroy(struct cprocess_watchdog *shared) {
    munmap(shared, sizeof *shared);
}

void cprocess_watchdog_set_deadline(struct cprocess_watchdog *shared, long nanoseconds_from_now) {
    shared->deadline = now() + nanoseconds_from_now;
}

struct cprocess_watchdog_report cprocess_watchdog_report(const struct cprocess_watchdog *shared) {
    // Read the fields in the reverse order of their writes, so that a later event is never seen without an earlier one.
    struct cprocess_watchdog_report report = {.sequence = shared->sequence};
    report.status = shared->status;
    report.is_finished = shared->is_finished;
    report.has_expired = shared->has_expired;
    report.command = shared->command;
    return report;
}

void cprocess_watchdog_acknowledge_stop(struct cprocess_watchdog *shared, int status) {
    atomic_compare_exchange_strong(&shared->status, &status, cprocess_running);
}

bool cprocess_watchdog_acknowledge_expiry(struct cprocess_watchdog *shared) {
    return !atomic_exchange(&shared->is_expiry_acknowledged, true);
}

bool cprocess_watchdog_has_group(struct cprocess_watchdog *shared) {
    if (shared->has_group && kill(-shared->command, 0) < 0 && errno == ESRCH) shared->has_group = false;
    return shared->has_group;
}

void cprocess_watchdog_request_kill(struct cprocess_watchdog *shared) {
    shared->is_kill_requested = true;
}

void cprocess_watchdog_dismiss(struct cprocess_watchdog *shared) {
    shared->is_dismissed = true;
}

// MARK: - Killing

// Reads the beginning of a file. The text is empty if that fails.
static void read_text(const char *path, char *text, size_t size) {
    int file = open(path, O_RDONLY);
    ssize_t length = file < 0 ? 0 : read(file, text, size - 1);
    if (file >= 0) close(file);
    text[length > 0 ? length : 0] = '\0';
}

// Returns the parent of a process, or 0 if /proc does not show it.
static pid_t parent_of(pid_t process) {
    char path[32], text[128];
    snprintf(path, sizeof path, "/proc/%d/stat", process);
    read_text(path, text, sizeof text);
    // The line begins with "PID (NAME) STATE PARENT", and the name may contain parentheses.
    const char *name_end = strrchr(text, ')');
    pid_t parent = 0;
    if (name_end != NULL) sscanf(name_end, ") %*c %d", &parent);
    return parent;
}

static bool is_descendant(pid_t process) {
    while (is_proc_ours && process > 0) {
        process = parent_of(process);
        if (process == getpid()) return true;
    }
    return false;
}

static void kill_if_descendant(pid_t process) {
    int handle = cprocess_open(process);
    if (is_descendant(process)) cprocess_signal(handle, process, SIGKILL);
    if (handle >= 0) close(handle);
}

// Without /proc, only waitid tells which IDs are children of this process. Most follow the command's ID closely, so the
// search begins there, and again after each exit, which may have left new orphans.
static void kill_children_by_search(void) {
    for (pid_t step = 0; step < highest_id; step++) {
        pid_t id = 1 + (command - 1 + step) % highest_id;
        siginfo_t info;
        if (waitid(P_PID, (id_t)id, &info, WEXITED | WNOHANG | WNOWAIT) == 0) kill(id, SIGKILL);
        sigset_t pending;
        if (step % 1024 == 1023 && sigpending(&pending) == 0 && sigismember(&pending, SIGCHLD) == 1) return;
    }
}

// The caller repeats this after each exit of a child, until none is left.
static void kill_descendants(struct cprocess_watchdog *shared) {
    if (cprocess_watchdog_has_group(shared)) kill(-command, SIGKILL);
    if (!is_proc_ours) {
        kill_children_by_search();
        return;
    }
    // A script that keeps starting itself anew is faster than a scan of /proc, but not faster than this list. It also
    // has the children that /proc hides. Their IDs cannot be reused before this process reaps them.
    char children[4096];
    read_text("/proc/thread-self/children", children, sizeof children);
    // Each ID ends with a space, unless the buffer has cut it off.
    for (char *id = children, *end; (end = strchr(id, ' ')) != NULL; id = end + 1) {
        if (atoi(id) > 0) kill(atoi(id), SIGKILL);
    }
    DIR *processes = opendir("/proc");
    if (processes == NULL) return;
    for (struct dirent *entry; (entry = readdir(processes)) != NULL;) kill_if_descendant(atoi(entry->d_name));
    closedir(processes);
}

// MARK: - The terminal

// The terminal and its modes at the start; -1 unless the owner was in the foreground then.
static int terminal = -1;
static struct termios modes;

static void note_terminal(void) {
    int opened = open("/dev/tty", O_RDWR);
    if (opened >= 0 && tcgetpgrp(opened) == owner_group && tcgetattr(opened, &modes) == 0) {
        terminal = opened;
    } else if (opened >= 0) {
        close(opened);
    }
}

// Gives the terminal back to the caller of an owner that has died while the command had it.
static void return_terminal(void) {
    if (terminal < 0 || tcgetpgrp(terminal) != command) return;
    tcsetattr(terminal, TCSANOW, &modes);
    tcsetpgrp(terminal, owner_group);
}

// MARK: - Watching

static void signal_owner(int number) {
    if (getppid() == owner) kill(owner, number);
}

// Waits for a signal. Returns false on timeout.
//
// The command expects its parent to be the owner, so a signal from a descendant is passed on, as is one whose sender
// has exited. Other senders, such as systemd, signal the owner themselves, and it must not get their signal twice.
static bool take_signal(sigset_t signals, long nanoseconds) {
    siginfo_t info;
    struct timespec limit = cprocess_timespec(nanoseconds);
    int number = cprocess_take_signal(&signals, &info, &limit);
    if (number < 0) return false;
    if (number == SIGCHLD) return true;
    if (is_descendant(info.si_pid) || getpgid(info.si_pid) == command || getpgid(info.si_pid) < 0) signal_owner(number);
    return true;
}

// Reaps all exited children, and tells the owner if the command's status has changed.
static void reap(struct cprocess_watchdog *shared) {
    shared->sequence++;
    bool has_changed = false;
    int latest = 0;
    int status;
    pid_t child;
    while ((child = waitpid(-1, &status, WNOHANG | WUNTRACED | WCONTINUED)) > 0) {
        if (child != command) continue;
        has_changed = true;
        latest = WIFCONTINUED(status) ? cprocess_running : status;
    }
    // If prctl is forbidden, members of the command's group can be alive without being descendants.
    shared->is_finished = !cprocess_watchdog_has_group(shared) && child < 0;
    if (has_changed) {
        // The owner must get the signals that the command has sent before it learns of the command's exit.
        sigset_t others;
        sigfillset(&others);
        sigdelset(&others, SIGCHLD);
        while (take_signal(others, 0)) {}
        shared->status = latest;
    }
    shared->sequence++;
    if (has_changed) signal_owner(SIGCHLD);
}

#ifdef __linux__
// Gives this process its own name and command line, so that `pkill redlock` does not hit both processes.
static void rename_process(void) {
    (void)prctl(PR_SET_NAME, CPROCESS_WATCHDOG_NAME);
    struct cprocess_words line = cprocess_words();
    if (line.count == 0) return;
    char *last = line.words[line.count - 1];
    strncpy(line.words[0], CPROCESS_WATCHDOG_NAME, (size_t)(last + strlen(last) - line.words[0]));
}

static timer_t timer;
static bool has_timer;

// Makes the kernel send SIGCONT at the owner's death and at each alarm. That wakes this process even if it is stopped.
static void request_wakeups(void) {
    (void)prctl(PR_SET_PDEATHSIG, SIGCONT);
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGCONT};
    has_timer = timer_create(boot_clock, &event, &timer) == 0;
}

static void set_alarm(long deadline) {
    struct itimerspec time = {.it_value = cprocess_timespec(deadline)};
    if (has_timer) timer_settime(timer, TIMER_ABSTIME, &time, NULL);
}

static int tether_ends[2] = {-1, -1};

// Makes the kernel kill the command's group if this process dies. Closing one end of a pipe with O_ASYNC signals the
// owner of the other end. Both ends are set up, because the kernel may close them in either order.
static void tether(void) {
    if (pipe(tether_ends) != 0) return;
    for (int end = 0; end < 2; end++) {
        fcntl(tether_ends[end], F_SETSIG, SIGKILL);
        fcntl(tether_ends[end], F_SETFL, O_ASYNC);
    }
    // Set the owner last, because gVisor sends the signal as soon as O_ASYNC is set on an end that is ready.
    for (int end = 0; end < 2; end++) fcntl(tether_ends[end], F_SETOWN, -command);
}

static void untether(void) {
    for (int end = 0; end < 2; end++) fcntl(tether_ends[end], F_SETFL, 0);
}
#else
static void rename_process(void) {}
static void request_wakeups(void) {}
static void set_alarm(long deadline) { (void)deadline; }
static void tether(void) {}
static void untether(void) {}
#endif

// Returns when no descendant is left, or the owner has dismissed this process.
static void watch(struct cprocess_watchdog *shared) {
    sigset_t all;
    sigfillset(&all);
    while (!shared->is_dismissed) {
        // A stopped owner may be about to signal the command's group. As zombies, its members keep the group's number.
        if (!shared->has_expired || shared->is_expiry_acknowledged || getppid() != owner) reap(shared);
        if (shared->is_finished) return;
        long deadline = shared->deadline;
        long wait = deadline - now();
        if (wait <= 0 && !atomic_exchange(&shared->has_expired, true)) signal_owner(SIGCHLD);
        if (shared->has_expired || shared->is_kill_requested || getppid() != owner) {
            if (getppid() != owner && shared->has_group) return_terminal();
            kill_descendants(shared);
            wait = longest_wait;
        } else {
            set_alarm(deadline);
        }
        take_signal(all, wait < longest_wait ? wait : longest_wait);
    }
}

int cprocess_watchdog_fork(struct cprocess_watchdog *shared, pid_t parent, int report) {
    owner = parent;
    owner_group = getpgrp();
    is_proc_ours = cprocess_is_proc_ours();
    shared->has_group = true;
    // Leave the owner's process group, so that `kill -9 %1` and `timeout -s KILL` do not hit both processes.
    if (setpgid(0, 0) < 0) return errno;
    (void)cprocess_adopt_orphans();
    rename_process();
    command = fork();
    if (command < 0) return errno;
    shared->command = command == 0 ? getpid() : command;
    if (command == 0) return 0;
    // The command does this too. Its group must exist before anybody looks at it, whichever process runs first.
    (void)setpgid(command, command);
    request_wakeups();
    close(report);
    // A copy of a socket would keep the owner's connection open after the owner has closed it.
    for (int descriptor = 0; descriptor < descriptor_limit; descriptor++) close(descriptor);
    tether();
    note_terminal();
    watch(shared);
    untether();
    _exit(0);
}
