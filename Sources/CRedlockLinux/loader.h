// Loads a system library with dlopen when a node URL first needs it. Linking the library would add some milliseconds to
// the startup of every process.
//
// REDLOCK_LIBRARY(name, file, FUNCTIONS) declares the struct `name`, with a pointer for each function that FUNCTIONS
// lists, and the function `name_load`, which fills the struct. `name_load` returns an error message, or NULL on
// success. The struct also has `clear_openssl_errors`, which is NULL unless the library uses OpenSSL.
#ifndef REDLOCK_LOADER_H
#define REDLOCK_LOADER_H

#include <dlfcn.h>
#include <stddef.h>
#include <stdint.h>

// Prevents OpenSSL from freeing its state at process exit, which would crash a thread that is still connecting.
//
// This works for any loaded library that depends on OpenSSL, because dlsym also searches a library's dependencies. The
// call has no effect if the program has already used OpenSSL.
static inline void redlock_keep_openssl_at_exit(void *library) {
    const uint64_t no_atexit = 0x00080000; // OPENSSL_INIT_NO_ATEXIT
    int (*initialize)(uint64_t, const void *) = (__typeof__(initialize))dlsym(library, "OPENSSL_init_crypto");
    if (initialize) initialize(no_atexit, NULL);
}

#define REDLOCK_POINTER(function) __typeof__(function) *function;
#define REDLOCK_FIND(function) && (table->function = (__typeof__(function) *)dlsym(library, #function))
#define REDLOCK_LIBRARY(name, file, FUNCTIONS) \
    typedef struct { FUNCTIONS(REDLOCK_POINTER) void (*clear_openssl_errors)(void); } name; \
    static inline const char *name##_load(name *table) { \
        void *library = dlopen(file, RTLD_LAZY | RTLD_LOCAL); \
        if (library) redlock_keep_openssl_at_exit(library); \
        if (library) table->clear_openssl_errors = (void (*)(void))dlsym(library, "ERR_clear_error"); \
        return library FUNCTIONS(REDLOCK_FIND) ? NULL : dlerror(); \
    }

#endif
