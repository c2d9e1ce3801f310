/* Preloaded into a program by tests: the name slow.test leads to 127.0.0.1 after 5 s, as when the first DNS server is down. */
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
    return ((__typeof__(getaddrinfo) *)dlsym(RTLD_NEXT, "getaddrinfo"))(name, service, hints, result);
}
