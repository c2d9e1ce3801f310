/*
 * Preloaded into a program by tests. The name slow.test leads to 127.0.0.1 after 5 s, as when the first DNS server is down. The name
 * two.test leads to 127.0.0.2 and then 127.0.0.1.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **result) {
    int is_numeric = hints && hints->ai_flags & AI_NUMERICHOST;
    if (name && !is_numeric && strcmp(name, "slow.test") == 0) {
        sleep(5);
        name = "127.0.0.1";
    }
    __typeof__(getaddrinfo) *resolve = dlsym(RTLD_NEXT, "getaddrinfo");
    if (name && !is_numeric && strcmp(name, "two.test") == 0) {
        int status = resolve("127.0.0.2", service, hints, result);
        return status != 0 ? status : resolve("127.0.0.1", service, hints, &(*result)->ai_next);
    }
    return resolve(name, service, hints, result);
}
