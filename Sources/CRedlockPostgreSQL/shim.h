// What Swift sees of libpq 14 and later, which has the pipeline mode.
#ifndef REDLOCK_CPOSTGRESQL_SHIM_H
#define REDLOCK_CPOSTGRESQL_SHIM_H

#if __has_include(<libpq-fe.h>)
#include <libpq-fe.h>
#elif __has_include(<postgresql/libpq-fe.h>)
#include <postgresql/libpq-fe.h>
#else
#error "libpq is missing: install it with `apt-get install libpq-dev`, or build without the package trait PostgreSQL"
#endif

#ifndef LIBPQ_HAS_PIPELINING
#error "libpq is too old: the package trait PostgreSQL needs version 14 or later"
#endif

#include <dlfcn.h>
#include <stddef.h>

// The library is loaded when a URL names its store. Linking it would cost every process some milliseconds.
#define REDLOCK_LIBPQ_FUNCTIONS(F) \
    F(PQbackendPID) F(PQclear) F(PQcmdTuples) F(PQconnectPoll) F(PQconnectStartParams) \
    F(PQconsumeInput) F(PQenterPipelineMode) F(PQerrorMessage) F(PQfinish) F(PQflush) F(PQfreemem) \
    F(PQgetResult) F(PQgetisnull) F(PQgetvalue) F(PQisBusy) F(PQnfields) F(PQnotifies) F(PQntuples) \
    F(PQpipelineSync) F(PQresultErrorField) F(PQresultStatus) F(PQsendPrepare) F(PQsendQuery) F(PQsendQueryParams) \
    F(PQsendQueryPrepared) F(PQsetErrorVerbosity) F(PQsetNoticeReceiver) F(PQsetnonblocking) F(PQsocket) \
    F(PQstatus)

#define REDLOCK_POINTER(name) __typeof__(name) *name;
typedef struct {
    REDLOCK_LIBPQ_FUNCTIONS(REDLOCK_POINTER)
} redlock_libpq;

// Returns why the library cannot be loaded, or null.
static inline const char *redlock_libpq_load(redlock_libpq *table) {
    void *library = dlopen("libpq.so.5", RTLD_LAZY | RTLD_LOCAL);
#define REDLOCK_FIND(name) && (table->name = (__typeof__(name) *)dlsym(library, #name))
    return library REDLOCK_LIBPQ_FUNCTIONS(REDLOCK_FIND) ? NULL : dlerror();
}
#undef REDLOCK_POINTER
#undef REDLOCK_FIND

#endif
