/*
 * Preloaded into a program by tests: once the file $HOME/hang exists, each use of a path in $HOME blocks forever, as on a file
 * system whose server is gone.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static void use(const char *path) {
    const char *home = getenv("HOME");
    if (!home || strncmp(path, home, strlen(home)) != 0) return;
    char mark[PATH_MAX];
    snprintf(mark, sizeof mark, "%s/hang", home);
    if (access(mark, F_OK) != 0) return;
    dprintf(STDOUT_FILENO, "hangs: %s\n", path);
    for (;;) pause();
}

#define NEXT(name) ((__typeof__(name) *)dlsym(RTLD_NEXT, #name))

#define OPEN(name) \
    int name(const char *path, int flags, ...) { \
        va_list rest; \
        va_start(rest, flags); \
        mode_t mode = flags & O_CREAT ? va_arg(rest, mode_t) : 0; \
        va_end(rest); \
        use(path); \
        return NEXT(name)(path, flags, mode); \
    }
OPEN(open)
OPEN(open64)

#define WITH_PATH(result, name, second) \
    result name(const char *path, second argument) { \
        use(path); \
        return NEXT(name)(path, argument); \
    }
WITH_PATH(FILE *, fopen, const char *)
WITH_PATH(FILE *, fopen64, const char *)
WITH_PATH(int, stat, struct stat *)
WITH_PATH(int, stat64, struct stat64 *)
