/// The keys of a job's records. They begin with the key of its lock, so an ACL pattern for that covers them.
package enum RecordKey {
    package static let jobSuffix = ":redlock-job"
    package static let runSuffix = ":redlock-run"
    /// The longest key of a job's lock, in bytes. It leaves room for the name of a run with all its escapes.
    package static let lockBytes = 512
    private static let separator = UInt8(ascii: "@")

    /// `JOB:redlock-job` has the current record, and no expiry.
    package static func job(_ lock: [UInt8]) -> [UInt8] { lock + jobSuffix.utf8 }

    /// `JOB@RUN:redlock-run` has the record as that run last changed it, for as long as the run is remembered.
    package static func run(_ name: String, of lock: [UInt8]) -> [UInt8] {
        // With the escapes, the last separator ends the name of the job, so two jobs never share a key.
        let escaped = name.utf8.flatMap { "%@".utf8.contains($0) ? Array("%\(String($0, radix: 16))".utf8) : [$0] }
        return lock + [separator] + escaped + runSuffix.utf8
    }

    package static func isOfRun(_ key: [UInt8]) -> Bool { key.reversed().starts(with: runSuffix.utf8.reversed()) }

    /// The key of the lock that a record belongs to; nil if the key is that of no record.
    package static func lock(of key: [UInt8]) -> [UInt8]? {
        if key.reversed().starts(with: jobSuffix.utf8.reversed()) { return key.dropLast(jobSuffix.utf8.count) }
        guard isOfRun(key), let end = key.lastIndex(of: separator) else { return nil }
        return Array(key[..<end])
    }
}
