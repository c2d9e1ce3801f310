internal import RedlockPlatform

/// The top folder of this repository.
package let repositoryRoot = "/" + #filePath.split(separator: "/").dropLast(3).joined(separator: "/")

/// The environment of the tests, which the programs that they start inherit.
enum TestEnvironment {
    /// Changing the environment is not thread-safe, so call this before any test runs. Only the first call has an
    /// effect.
    static func prepare() { _ = preparation }

    /// Ends the run if redis-server is missing. Otherwise hundreds of tests would fail, and hide the reason.
    static func requireRedis() { _ = redisCheck }

    /// Ends the whole run with one message.
    static func stop(_ reason: String) -> Never {
        let message = "\nerror: \(reason)\n"
        unsafe write(STDERR_FILENO, message, message.utf8.count)
        _exit(1)
    }

    private static let preparation: Void = {
        // Reading the option rejects a wrong value, even if no selected test depends on it.
        _ = isThorough
        removeContributorSettings()
        ignoreBashrc()
        keepServerDataInMemory()
    }()

    private static let redisCheck: Void = {
        let folders = (environmentVariable("PATH") ?? "").split(separator: ":")
        guard !folders.contains(where: { unsafe access("\($0)/redis-server", X_OK) == 0 }) else { return }
        stop("these tests need redis-server in PATH. Install it with `sudo apt-get install redis-server`.")
    }()

    /// The options of the tests themselves begin with REDLOCK_TEST_, and stay.
    private static func removeContributorSettings() {
        var names: [String] = []
        while let variable = unsafe environ[names.count] {
            names.append(String(unsafe String(cString: variable).prefix { $0 != "=" }))
        }
        for name in names where name.hasPrefix("REDLOCK_") && !name.hasPrefix("REDLOCK_TEST_") { unsafe unsetenv(name) }
        unsafe setenv("REDLOCK_CONFIG", "\(repositoryRoot)/Tests/Support/empty.conf", 1)
    }

    /// Tests give programs a socket as standard input. A top-level `bash -c` takes that for a remote login, and runs
    /// ~/.bashrc, whose output would mix with the program's. With SHLVL set, no bash is the top-level shell.
    private static func ignoreBashrc() {
        unsafe setenv("SHLVL", "1", 1)
    }

    /// The servers sync every write, so a busy disk would delay them. They need up to 2 GiB. A TMPDIR that is set
    /// already wins.
    private static func keepServerDataInMemory() {
        var space = statvfs()
        guard unsafe access("/dev/shm", W_OK) == 0, unsafe statvfs("/dev/shm", &space) == 0,
            UInt64(space.f_bavail) * UInt64(space.f_frsize) > 4 << 30
        else { return }
        unsafe setenv("TMPDIR", "/dev/shm", 0)
    }
}
