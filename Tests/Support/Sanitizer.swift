internal import RedlockPlatform

/// Whether a sanitizer is built in. If it is, its growing bookkeeping makes resident memory meaningless.
package enum Sanitizer {
    package static let isActive = has("__tsan_init") || has("__asan_init")

    private static func has(_ symbol: String) -> Bool {
        unsafe dlsym(nil, symbol) != nil
    }
}
