// Loads a system library when a URL first needs it. Linking it would cost every process some milliseconds.
//
// REDLOCK_LIBRARY(name, file, FUNCTIONS) declares the struct `name`, with a pointer for each function that FUNCTIONS lists, and
// `name_load`, which fills the struct. It returns why the library cannot be loaded, or null.
#ifndef REDLOCK_LOADER_H
#define REDLOCK_LOADER_H

#include <dlfcn.h>
#include <stddef.h>
#include <stdint.h>

// Keeps OpenSSL from freeing its state when the process ends. A thread that is connecting then would crash.
//
// Each of the libraries may depend on OpenSSL, and dlsym also searches a library's dependencies. This has no effect if the program
// has used OpenSSL before.
static inline void redlock_keep_openssl_at_exit(void *library) {
    const uint64_t no_atexit = 0x00080000; // OPENSSL_INIT_NO_ATEXIT
    int (*initialize)(uint64_t, const void *) = (__typeof__(initialize))dlsym(library, "OPENSSL_init_crypto");
    if (initialize) initialize(no_atexit, NULL);
}

#define REDLOCK_POINTER(function) __typeof__(function) *function;
#define REDLOCK_FIND(function) && (table->function = (__typeof__(function) *)dlsym(library, #function))
#define REDLOCK_LIBRARY(name, file, FUNCTIONS) \
    typedef struct { FUNCTIONS(REDLOCK_POINTER) } name; \
    static inline const char *name##_load(name *table) { \
        void *library = dlopen(file, RTLD_LAZY | RTLD_LOCAL); \
        if (library) redlock_keep_openssl_at_exit(library); \
        return library FUNCTIONS(REDLOCK_FIND) ? NULL : dlerror(); \
    }

#endif
