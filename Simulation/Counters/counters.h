// The counters that the compiler puts on branches in a build with -profile-generate. Swift cannot name a weak symbol.
#ifndef REDLOCK_COUNTERS_H
#define REDLOCK_COUNTERS_H

#include <stdint.h>

#ifdef __ELF__
// The linker defines these for the section of the counters. Without that section, both are null.
extern uint64_t __start___llvm_prf_cnts[] __attribute__((weak));
extern uint64_t __stop___llvm_prf_cnts[] __attribute__((weak));

/// The number of branches that have a counter; zero in an ordinary build.
static inline long branches_counted(void) { return __stop___llvm_prf_cnts - __start___llvm_prf_cnts; }

/// The number of counted branches that this process has taken so far.
static inline long branches_taken(void) {
    long taken = 0;
    for (long index = 0; index < branches_counted(); index++) taken += __start___llvm_prf_cnts[index] != 0;
    return taken;
}
#else
static inline long branches_counted(void) { return 0; }
static inline long branches_taken(void) { return 0; }
#endif

#endif
