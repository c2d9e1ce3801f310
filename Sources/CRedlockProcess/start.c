#define _GNU_SOURCE
#include "watchdog.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#ifdef __linux__
#include <sys/prctl.h>
#endif

#if defined(__linux__) && !defined(PORTABLE)
// Creates a close-on-exec pipe, and forks. If the pipe cannot be created, `ends` is unchanged.
static pid_t fork_with_pipe(int ends[2]) {
    return pipe2(ends, O_CLOEXEC) < 0 ? -1 : fork();
}

static void execute(char *const *arguments, char *const *environment) {
    (void)execvpe(arguments[0], arguments, environment);
}
#else
extern char **environ;

static pid_t fork_with_pipe(int ends[2]) {
    // Allow only one fork at a time. If another thread forked between pipe() and fcntl(), its child would inherit the
    // pipe without close-on-exec, and keep it open.
    static pthread_mutex_t forking = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&forking);
    pid_t child = -1;
    if (pipe(ends) == 0) {
        for (int end = 0; end < 2; end++) fcntl(ends[end], F_SETFD, FD_CLOEXEC);
        child = fork();
    }
    if (child != 0) pthread_mutex_unlock(&forking);
    return child;
}

static void execute(char *const *arguments, char *const *environment) {
    environ = (char **)environment;
    (void)execvp(arguments[0], arguments);
}
#endif

static struct rlimit core_limit;
static bool is_core_limit_lowered;

// Linux ignores a limit of 0 if core files go to a program, but 1 byte stops both kinds. PR_SET_DUMPABLE would also
// close /proc/PID/fd, through which programs in a container write to the log.
void cprocess_forbid_core_file(void) {
    if (getrlimit(RLIMIT_CORE, &core_limit) < 0) return;
    struct rlimit lowered = {.rlim_cur = core_limit.rlim_max == 0 ? 0 : 1, .rlim_max = core_limit.rlim_max};
    is_core_limit_lowered = setrlimit(RLIMIT_CORE, &lowered) == 0;
}

// Runs in the forked child: sets it up and executes the program. Returns an errno value on failure. Uses only calls
// that are safe after fork, because other threads may have held any lock.
static int become(const struct cprocess_start *how, pid_t parent, int report) {
    if (how->watchdog != NULL) {
        pid_t watchdog = getpid();
        int problem = cprocess_watchdog_fork(how->watchdog, parent, report);
        if (problem != 0) return problem;
        parent = watchdog;
    }
    if (how->own_session ? setsid() < 0 : setpgid(0, 0) < 0) return errno;
#ifdef __linux__
    if (how->death_signal != 0) {
        // Ignore errors: the death signal is only an extra safeguard, and some sandboxes forbid prctl.
        (void)prctl(PR_SET_PDEATHSIG, how->death_signal);
        // The parent may have exited before the prctl call, in which case the signal would never be sent.
        if (getppid() != parent) return ESRCH;
    }
#endif
    for (int number = 0; number < 3; number++) {
        int source = how->descriptors[number];
        if (source == cprocess_unchanged) continue;
        if (source == cprocess_nothing) source = open("/dev/null", O_RDWR | O_CLOEXEC);
        // If the source already has the target number, dup2 does nothing and leaves close-on-exec set. So clear that
        // flag instead.
        if (source < 0 || (source == number ? fcntl(number, F_SETFD, 0) : dup2(source, number)) < 0) return errno;
    }
    for (const int *number = how->withheld; *number >= 0; number++) (void)fcntl(*number, F_SETFD, FD_CLOEXEC);
    struct sigaction action = {.sa_handler = SIG_DFL};
    for (int number = 1; number < NSIG; number++) {
        if (sigismember(&how->defaults, number) == 1) {
            action.sa_handler = SIG_DFL;
        } else if (sigismember(&how->ignored, number) == 1) {
            action.sa_handler = SIG_IGN;
        } else {
            continue;
        }
        (void)sigaction(number, &action, NULL);
    }
    if (sigprocmask(SIG_SETMASK, &how->mask, NULL) < 0) return errno;
    if (is_core_limit_lowered) (void)setrlimit(RLIMIT_CORE, &core_limit);
    execute(how->arguments, how->environment);
    return errno;
}

int cprocess_start(const struct cprocess_start *how, pid_t *id) {
    // If the setup or exec fails, the child writes its errno to this pipe. A successful exec closes the pipe.
    int report[2] = {-1, -1};
    // Block all signals, because no handler of this process may run in the child.
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pid_t parent = getpid();
    pid_t child = fork_with_pipe(report);
    if (child == 0) {
        int problem = become(how, parent, report[1]);
        while (write(report[1], &problem, sizeof problem) < 0 && errno == EINTR) {}
        _exit(127);
    }
    int problem = child < 0 ? errno : 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (report[0] < 0) return problem;
    close(report[1]);
    if (child > 0) {
        ssize_t count;
        while ((count = read(report[0], &problem, sizeof problem)) < 0 && errno == EINTR) {}
        if (count == sizeof problem) {
            while (waitpid(child, NULL, 0) < 0 && errno == EINTR) {}
        } else {
            problem = 0;
        }
    }
    close(report[0]);
    if (problem == 0) *id = child;
    return problem;
}
