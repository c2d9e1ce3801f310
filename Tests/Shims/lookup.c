/*
 * Preloaded into a program by tests. The name slow.test leads to 127.0.0.1 after 5 s, as when the first DNS server is down. The name
 * two.test leads to 127.0.0.2 and then 127.0.0.1. The name db.test leads to the addresses in the file $TEST_ADDRESSES, and each of its
 * lookups appends a byte to the file $TEST_LOOKUPS.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int resolve_by_file(__typeof__(getaddrinfo) *resolve, const char *service, const struct addrinfo *hints, struct addrinfo **result) {
    FILE *addresses = fopen(getenv("TEST_ADDRESSES"), "re");
    if (!addresses) return EAI_NONAME;
    int status = EAI_NONAME;
    for (char address[64]; fscanf(addresses, "%63s", address) == 1 && (status = resolve(address, service, hints, result)) == 0;) {
        result = &(*result)->ai_next;
    }
    fclose(addresses);
    FILE *lookups = fopen(getenv("TEST_LOOKUPS"), "ae");
    fputc('.', lookups);
    fclose(lookups);
    return status;
}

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
    if (name && !is_numeric && strcmp(name, "db.test") == 0) return resolve_by_file(resolve, service, hints, result);
    return resolve(name, service, hints, result);
}
