#include "CRedlockProcess.h"

static struct cprocess_words kept;

// glibc and macOS call constructors with the arguments of `main`. musl passes none.
#if defined(__GLIBC__) || defined(__APPLE__)
__attribute__((constructor)) static void keep(int count, char **words) {
    kept.count = count;
    kept.words = words;
}
#endif

struct cprocess_words cprocess_words(void) {
    return kept;
}
