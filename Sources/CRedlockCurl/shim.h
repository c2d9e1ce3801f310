// Exposes libcurl to Swift: its headers, and typed wrappers for the variadic functions, which Swift cannot call.
#ifndef REDLOCK_CCURL_SHIM_H
#define REDLOCK_CCURL_SHIM_H

#ifdef __APPLE__
#error "the package trait Etcd is not supported on macOS: build without it, or on Linux"
#else

#if !__has_include(<curl/curl.h>)
#error "libcurl is missing: install it with `apt-get install libcurl4-openssl-dev`, or build without the package trait Etcd"
#endif

// Disable libcurl's type checks, because they are macros that have the same names as its functions.
#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>
#include "../CRedlockLinux/loader.h"
#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

// Before 7.88, a write to a TLS connection can kill the process with SIGPIPE.
#if LIBCURL_VERSION_NUM < 0x075800
#error "the package trait Etcd needs libcurl 7.88 or later"
#endif

#define REDLOCK_LIBCURL_FUNCTIONS(F) \
    F(curl_easy_cleanup) F(curl_easy_getinfo) F(curl_easy_header) F(curl_easy_init) F(curl_easy_setopt) \
    F(curl_easy_strerror) F(curl_getdate) F(curl_global_init) F(curl_multi_add_handle) F(curl_multi_cleanup) \
    F(curl_multi_info_read) F(curl_multi_init) F(curl_multi_remove_handle) F(curl_multi_setopt) \
    F(curl_multi_socket_action) F(curl_slist_append) F(curl_slist_free_all)

REDLOCK_LIBRARY(redlock_libcurl, "libcurl.so.4", REDLOCK_LIBCURL_FUNCTIONS)

static inline curl_socket_t redlock_curl_open_socket(void *context, curlsocktype purpose, struct curl_sockaddr *address) {
    (void)context;
    (void)purpose;
    return socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
}

// Opens the request's sockets with close-on-exec, so that child processes do not inherit the connection.
static inline void redlock_curl_close_on_exec(redlock_libcurl library, CURL *request) {
    library.curl_easy_setopt(request, CURLOPT_OPENSOCKETFUNCTION, redlock_curl_open_socket);
}

// Creates a multi handle, and sets close-on-exec on the two non-blocking descriptors with which libcurl wakes itself.
// libcurl does not reveal their numbers, but they are the lowest free ones.
static inline CURLM *redlock_curl_multi_init(redlock_libcurl library) {
    int lowest[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, lowest) < 0) return library.curl_multi_init();
    for (int end = 0; end < 2; end++) close(lowest[end]);
    CURLM *multi = library.curl_multi_init();
    for (int end = 0; end < 2; end++) {
        if (fcntl(lowest[end], F_GETFL) & O_NONBLOCK) fcntl(lowest[end], F_SETFD, FD_CLOEXEC);
    }
    return multi;
}

typedef size_t (*redlock_curl_write)(char *bytes, size_t size, size_t count, void *context);
typedef int (*redlock_curl_socket)(CURL *request, curl_socket_t socket, int what, void *context, void *socket_context);
typedef int (*redlock_curl_timer)(CURLM *multi, long milliseconds, void *context);

static inline void redlock_curl_set_text(redlock_libcurl library, CURL *request, CURLoption option, const char *value) {
    library.curl_easy_setopt(request, option, value);
}

static inline void redlock_curl_set_number(redlock_libcurl library, CURL *request, CURLoption option, long value) {
    library.curl_easy_setopt(request, option, value);
}

static inline void redlock_curl_set_list(redlock_libcurl library, CURL *request, CURLoption option, struct curl_slist *value) {
    library.curl_easy_setopt(request, option, value);
}

// Sets an option whose value is a blob. libcurl copies the bytes.
static inline void redlock_curl_set_bytes(redlock_libcurl library, CURL *request, CURLoption option, const void *bytes, size_t count) {
    struct curl_blob blob = {(void *)bytes, count, CURL_BLOB_COPY};
    library.curl_easy_setopt(request, option, &blob);
}

// Sets the body of a POST request. libcurl copies the bytes.
static inline void redlock_curl_set_body(redlock_libcurl library, CURL *request, const char *bytes, long count) {
    library.curl_easy_setopt(request, CURLOPT_POSTFIELDSIZE, count);
    library.curl_easy_setopt(request, CURLOPT_COPYPOSTFIELDS, bytes);
}

static inline void redlock_curl_set_write(redlock_libcurl library, CURL *request, redlock_curl_write write, void *context) {
    library.curl_easy_setopt(request, CURLOPT_WRITEFUNCTION, write);
    library.curl_easy_setopt(request, CURLOPT_WRITEDATA, context);
}

static inline int redlock_curl_count_send(void *count, char *peer, char *local, int peer_port, int local_port) {
    (void)peer, (void)local, (void)peer_port, (void)local_port;
    ++*(int *)count;
    return CURL_PREREQFUNC_OK;
}

// Adds one to `count` each time the request is about to be sent.
static inline void redlock_curl_count_sends(redlock_libcurl library, CURL *request, int *count) {
    library.curl_easy_setopt(request, CURLOPT_PREREQFUNCTION, redlock_curl_count_send);
    library.curl_easy_setopt(request, CURLOPT_PREREQDATA, count);
}

static inline long redlock_curl_status(redlock_libcurl library, CURL *request) {
    long status = 0;
    library.curl_easy_getinfo(request, CURLINFO_RESPONSE_CODE, &status);
    return status;
}

// Returns the response's Date header in seconds since 1970, or -1 if the header is missing.
static inline long long redlock_curl_date(redlock_libcurl library, CURL *request) {
    struct curl_header *header;
    if (library.curl_easy_header(request, "Date", 0, CURLH_HEADER, -1, &header) != CURLHE_OK)
        return -1;
    return library.curl_getdate(header->value, NULL);
}

// Whether the connection was refused (ECONNREFUSED): the host is up, but no process listens on the port.
static inline int redlock_curl_was_refused(redlock_libcurl library, CURL *request, CURLcode result) {
    long number = 0;
    library.curl_easy_getinfo(request, CURLINFO_OS_ERRNO, &number);
    return result == CURLE_COULDNT_CONNECT && number == ECONNREFUSED;
}

static inline void redlock_curl_set_handlers(
    redlock_libcurl library, CURLM *multi, redlock_curl_socket socket, redlock_curl_timer timer, void *context) {
    library.curl_multi_setopt(multi, CURLMOPT_SOCKETFUNCTION, socket);
    library.curl_multi_setopt(multi, CURLMOPT_SOCKETDATA, context);
    library.curl_multi_setopt(multi, CURLMOPT_TIMERFUNCTION, timer);
    library.curl_multi_setopt(multi, CURLMOPT_TIMERDATA, context);
}

// Returns the next finished request and stores its result code; returns NULL if there is none. Written in C because
// `CURLMsg` contains a union.
static inline CURL *redlock_curl_next_ended(redlock_libcurl library, CURLM *multi, CURLcode *result) {
    int left = 0;
    CURLMsg *message;
    while ((message = library.curl_multi_info_read(multi, &left))) {
        if (message->msg != CURLMSG_DONE)
            continue;
        *result = message->data.result;
        return message->easy_handle;
    }
    return NULL;
}

#endif // __APPLE__
#endif
