// Loads a system library when a URL first needs it. Linking it would cost every process some milliseconds.
//
// REDLOCK_LIBRARY(name, file, FUNCTIONS) declares the struct `name`, with a pointer for each function that FUNCTIONS lists, and
// `name_load`, which fills the struct. It returns why the library cannot be loaded, or null.
#ifndef REDLOCK_LOADER_H
#define REDLOCK_LOADER_H

#include <dlfcn.h>
#include <stddef.h>

#define REDLOCK_POINTER(function) __typeof__(function) *function;
#define REDLOCK_FIND(function) && (table->function = (__typeof__(function) *)dlsym(library, #function))
#define REDLOCK_LIBRARY(name, file, FUNCTIONS) \
    typedef struct { FUNCTIONS(REDLOCK_POINTER) } name; \
    static inline const char *name##_load(name *table) { \
        void *library = dlopen(file, RTLD_LAZY | RTLD_LOCAL); \
        return library FUNCTIONS(REDLOCK_FIND) ? NULL : dlerror(); \
    }

#endif
