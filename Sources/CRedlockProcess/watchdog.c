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

// The memory that the watchdog shares with its owner. See cprocess_watchdog_report.
struct cprocess_watchdog {
    atomic_long deadline;
    atomic_int command;
    atomic_int status;
    atomic_uint sequence;
    atomic_bool has_expired;
    atomic_bool is_finished;
    atomic_bool is_expiry_acknowledged;
};

// What the watchdog process knows. Set once, after the fork.
static pid_t owner;
static pid_t owner_group;
static pid_t command;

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

// MARK: - Killing

// Returns the parent of a process, or 0 if /proc does not show it.
static pid_t parent_of(pid_t process) {
    char text[128];
    snprintf(text, sizeof text, "/proc/%d/stat", process);
    int file = open(text, O_RDONLY);
    if (file < 0) return 0;
    ssize_t length = read(file, text, sizeof text - 1);
    close(file);
    text[length > 0 ? length : 0] = '\0';
    // The line begins with "PID (NAME) STATE PARENT", and the name may contain parentheses.
    const char *name_end = strrchr(text, ')');
    pid_t parent = 0;
    if (name_end != NULL) sscanf(name_end, ") %*c %d", &parent);
    return parent;
}

static bool is_descendant(pid_t process) {
    while (process > 0) {
        process = parent_of(process);
        if (process == getpid()) return true;
    }
    return false;
}

// Whether the command's process group has members. Once it is empty, an unrelated process may get its ID.
static bool has_command_group(void) {
    static bool is_gone;
    is_gone = is_gone || (kill(-command, 0) < 0 && errno == ESRCH);
    return !is_gone;
}

// Kills each descendant with its process group, which catches a child that was forked during the scan. Zombies count,
// because they still show their group. The caller scans again after each exit of a child.
static void kill_descendants(void) {
    if (has_command_group()) kill(-command, SIGKILL);
    DIR *processes = opendir("/proc");
    if (processes == NULL) return;
    for (struct dirent *entry; (entry = readdir(processes)) != NULL;) {
        pid_t process = atoi(entry->d_name);
        if (!is_descendant(process)) continue;
        pid_t group = getpgid(process);
        kill(group > 1 && group != owner_group && group != getpgrp() ? -group : process, SIGKILL);
    }
    closedir(processes);
}

// MARK: - Watching

static void signal_owner(int number) {
    if (getppid() == owner) kill(owner, number);
}

// Waits for a signal. Returns false on timeout.
//
// The command expects its parent to be the owner, so a signal from a descendant is passed on, as is one whose sender has
// exited. Other senders, such as systemd, signal the owner themselves, and it must not get their signal twice.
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
    shared->is_finished = !has_command_group() && child < 0;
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
#else
static void rename_process(void) {}
static void request_wakeups(void) {}
static void set_alarm(long deadline) { (void)deadline; }
#endif

__attribute__((noreturn)) static void watch(struct cprocess_watchdog *shared) {
    sigset_t all;
    sigfillset(&all);
    while (true) {
        // A stopped owner may signal the killed processes when it continues. As zombies, they keep their IDs until then.
        if (!shared->has_expired || shared->is_expiry_acknowledged || getppid() != owner) reap(shared);
        if (shared->is_finished) _exit(0);
        long deadline = shared->deadline;
        long wait = deadline - now();
        if (wait <= 0 && !atomic_exchange(&shared->has_expired, true)) signal_owner(SIGCHLD);
        if (shared->has_expired || getppid() != owner) {
            kill_descendants();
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
    // Leave the owner's process group, so that `kill -9 %1` and `timeout -s KILL` do not hit both processes.
    if (setpgid(0, 0) < 0) return errno;
    (void)cprocess_adopt_orphans();
    rename_process();
    command = fork();
    if (command < 0) return errno;
    if (command == 0) {
        shared->command = getpid();
        return 0;
    }
    // The command does this too. Its group must exist before has_command_group is called, whichever process runs first.
    (void)setpgid(command, command);
    request_wakeups();
    close(report);
    // A copy of a socket would keep the owner's connection open after the owner has closed it.
    for (int descriptor = 0; descriptor < descriptor_limit; descriptor++) close(descriptor);
    watch(shared);
}
