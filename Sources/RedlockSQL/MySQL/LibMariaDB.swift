#if MySQL
internal import CRedlockMariaDB
internal import RedlockPlatform

let libmariadbLibrary = unsafe DynamicLibrary(redlock_libmariadb(), package: "libmariadb3") {
    unsafe redlock_libmariadb_load(&$0)
}

/// The functions of libmariadb. Call them only if `libmariadbLibrary.failure` is nil.
var libmariadb: redlock_libmariadb { libmariadbLibrary.functions }
#endif
