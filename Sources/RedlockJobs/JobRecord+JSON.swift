package import RedlockCore
internal import RedlockJSON

// A record is stored as JSON, so that an operator can read it with the store's own client.

extension JobRecord {
    /// The offset that is added to the stored version of a successful run, so that a success ranks above all other
    /// outcomes. No record can reach this version by normal increments.
    private static let successRank: Int64 = 500_000_000_000_000

    /// Returns the version to store with the record. A node keeps the record with the higher version.
    ///
    /// Under a run's key, a failure must never replace a success. But versions restart after a data loss, so an old
    /// failure could outrank a new success. Adding ``successRank`` to the version of a success prevents that.
    func storedVersion(under key: [UInt8]) -> Int64 {
        RecordKey.isOfRun(key) && latest?.outcome == .succeeded ? Self.successRank + version : version
    }

    func value(under key: [UInt8]) -> VersionedValue {
        let json = JSON.record([
            "latest": latest?.json, "last_success": lastSuccess?.json, "last_failure": lastFailure?.json,
            "last_skipped": lastSkipped.map(JSON.number), "pending_from": pendingFrom.map(JSON.number),
        ])
        return VersionedValue(version: storedVersion(under: key), text: json.ascii)
    }

    /// Decodes a stored value; nil if the value is not a job record.
    package init?(_ value: VersionedValue) {
        guard value.version > 0, let json = try? JSON(parsing: value.text), case .object = json else { return nil }
        self.init()
        version = value.version % Self.successRank
        latest = json["latest"].flatMap(RunAttempt.init)
        lastSuccess = json["last_success"].flatMap(RunAttempt.init)
        lastFailure = json["last_failure"].flatMap(RunAttempt.init)
        lastSkipped = json.count("last_skipped")
        pendingFrom = json.count("pending_from")
    }
}

extension RunAttempt {
    /// The maximum stored length of a failure reason, in bytes. With this limit, a record with three attempts fits into
    /// ``Limits/valueBytes``, JSON escapes included.
    package static let reasonBytes = 200

    fileprivate var json: JSON {
        .record([
            "run": .string(run.name), "due": run.times.map { .number($0.last) },
            "next": run.times.map { .number($0.next) }, "utc_offset": run.utcOffset.map(JSON.number),
            "attempt": JSON(number), "holder": .string(holder.name),
            "lease": .string(holder.lease), "started": .number(startedAt), "ended": endedAt.map(JSON.number),
            "outcome": outcome?.json, "last_allowed": .bool(isLastAllowed),
        ])
    }

    fileprivate init?(_ json: JSON) {
        guard let name = json.string("run"), let number = json.count("attempt"), let startedAt = json.count("started"),
            let holder = json.string("holder"), let lease = json.string("lease")
        else { return nil }
        let times = json.count("due").flatMap { due in json.count("next").map { DueTimes(last: due, next: $0) } }
        let offset: Int64? = if case .number(let seconds) = json["utc_offset"] { seconds } else { nil }
        self.init(
            run: Run(name: name, times: times, utcOffset: offset), number: Int(number),
            holder: Holder(name: holder, lease: lease),
            startedAt: startedAt, outcome: json["outcome"].map(Outcome.init), endedAt: json.count("ended"),
            isLastAllowed: json["last_allowed"] == .bool(true))
    }
}

extension RunAttempt.Outcome {
    fileprivate var json: JSON {
        switch self {
        case .succeeded: return "succeeded"
        case .interrupted: return "interrupted"
        case .failed(let reason, let exitCode):
            let start = String(decoding: reason.utf8.prefix(RunAttempt.reasonBytes), as: UTF8.self)
            return .record(["failed": .string(start), "exit_code": exitCode.map { JSON(Int($0)) }])
        }
    }

    fileprivate init(_ json: JSON) {
        switch json {
        case "succeeded": self = .succeeded
        case "interrupted": self = .interrupted
        default:
            self = .failed(
                reason: json.string("failed") ?? "", exitCode: json.count("exit_code").map(Int32.init(clamping:)))
        }
    }
}

extension JSON {
    /// The range of numbers accepted in a record, which is untrusted input. The range is small enough that sums cannot
    /// overflow, and large enough for timestamps up to the year 10000.
    private static let counts: Range<Int64> = 0..<1 << 48

    fileprivate func count(_ key: String) -> Int64? {
        guard case .number(let number) = self[key], Self.counts.contains(number) else { return nil }
        return number
    }

    fileprivate func string(_ key: String) -> String? {
        guard case .string(let text) = self[key] else { return nil }
        return text
    }
}
