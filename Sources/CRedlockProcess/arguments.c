#include "CRedlockProcess.h"

#include <string.h>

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

void cprocess_hide_credentials(void) {
    for (int index = 1; index < kept.count; index++) {
        char *scheme_end = strstr(kept.words[index], "://");
        if (scheme_end == NULL) continue;
        // A password can stand before an `@` or in the query, and may contain both characters. So hide the host too.
        char *rest = scheme_end + strlen("://");
        if (strpbrk(rest, "@?") != NULL) memset(rest, '*', strlen(rest));
    }
}
