#if PostgreSQL
internal import CRedlockPostgreSQL
internal import RedlockPlatform

let libpqLibrary = unsafe DynamicLibrary(redlock_libpq(), package: "libpq5, version 14 or later") {
    unsafe redlock_libpq_load(&$0)
}

/// The functions of libpq. Call them only if `libpqLibrary.failure` is nil.
var libpq: redlock_libpq { libpqLibrary.functions }
#endif
