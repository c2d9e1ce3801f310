/// The keys under which a job's records are stored. Each begins with the key of the job's lock, so an ACL pattern for
/// that prefix covers the records too.
package enum RecordKey {
    package static let jobSuffix = ":redlock-job"
    package static let runSuffix = ":redlock-run"
    /// The maximum length of a job's lock key, in bytes. The limit leaves room to append a fully escaped run name.
    package static let lockBytes = 512
    private static let separator = UInt8(ascii: "@")

    /// The key `JOB:redlock-job`, which holds the job's current record and never expires.
    package static func job(_ lock: [UInt8]) -> [UInt8] { lock + jobSuffix.utf8 }

    /// The key `JOB@RUN:redlock-run`, which holds the state of one run. Each attempt at the run copies the job's record
    /// to this key, but a forced rerun does so only on success. The key expires after ``RunRequest/lifetime``.
    package static func run(_ name: String, of lock: [UInt8]) -> [UInt8] {
        // Escape `@` and `%` in the run name, so that the last `@` always ends the job name, and two jobs never share a
        // key.
        let escaped = name.utf8.flatMap { "%@".utf8.contains($0) ? Array("%\(String($0, radix: 16))".utf8) : [$0] }
        return lock + [separator] + escaped + runSuffix.utf8
    }

    package static func isOfRun(_ key: [UInt8]) -> Bool { key.reversed().starts(with: runSuffix.utf8.reversed()) }

    /// Returns the key of the lock that a record belongs to; nil if `key` is not a record's key.
    package static func lock(of key: [UInt8]) -> [UInt8]? {
        if key.reversed().starts(with: jobSuffix.utf8.reversed()) { return key.dropLast(jobSuffix.utf8.count) }
        guard isOfRun(key), let end = key.lastIndex(of: separator) else { return nil }
        return Array(key[..<end])
    }
}
