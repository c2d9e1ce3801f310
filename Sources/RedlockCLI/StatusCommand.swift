import Redlock
import RedlockAdmin
import RedlockCommandSupport
import RedlockCore
import RedlockIO

/// `redlock status`: reports who holds locks, and for how long.
enum StatusCommand {
    static let subcommand = Subcommand(
        "status", operands: "[RESOURCE...]", summary: "reports who holds locks, and for how long",
        options: ReadOnlyClient.options + [
            .init("prefix", .bytes("TEXT"), "all locks whose names begin with TEXT, by SCAN"),
            .init("watch", "repeat, and print changes"),
            .init("interval", .text("TIME"), "time between two reports with --watch (1s)"),
            .init("json", "print a JSON object for each resource"),
        ],
        notes: """
            It changes nothing, and needs permission to read the keys.
            exit: 0 held, 1 free, 2 split or reserved, 64 wrong arguments, 69 too few
              nodes answer, or a truncated list has no lock; of several, the highest code
            example: redlock status --node redis://a nightly-report
            """,
        run: { try await run($0) })

    static let list = Subcommand(
        "list", operands: "[PREFIX]", summary: "lists the locks that are held, by a search of all keys",
        options: [Option("json", "print a JSON object for each lock")] + ReadOnlyClient.options,
        notes: """
            It leaves out the keys of other libraries; `redlock status` shows those.
            exit: 0 done, 64 wrong arguments, 69 the list may be incomplete
            """,
        run: { try await list($0) })

    private static let intervalLimits: ClosedRange<Duration> = .milliseconds(100) ... .seconds(3_600)
    /// The time for a search of all nodes, in multiples of `--timeout`.
    private static let timeoutsPerSearch = 10
    /// The most keys that `redlock list` looks at.
    private static let keysPerList = 100_000

    @MainThread
    private static func run(_ arguments: Arguments) async throws -> Int32 {
        let asJSON = arguments.has("json")
        let interval = try arguments.time("interval", intervalLimits)
        guard arguments.has("watch") || interval == nil else { throw UsageError("--interval is for --watch") }
        let prefix = arguments.bytes("prefix")
        let named = arguments.operands.map { Resource(bytes: $0) }
        guard prefix != nil || !named.isEmpty else { throw UsageError("name a resource, or give --prefix TEXT") }
        guard prefix == nil || named.isEmpty else { throw UsageError("give either resources or --prefix") }
        return try await ReadOnlyClient.using(arguments) { readOnlyClient in
            func look() async throws -> View {
                guard let prefix else { return View(statuses: try await withLatestRuns(named, readOnlyClient.redlock)) }
                return try await search(prefix, readOnlyClient)
            }
            guard arguments.has("watch") else {
                return print(try await look(), asJSON: asJSON)
            }
            try await watch(readOnlyClient.redlock, every: interval ?? .seconds(1), asJSON: asJSON, look)
            return 0
        }
    }

    /// The result of one probe.
    private struct View {
        var statuses: [LockStatus]
        /// Lines about what could not be searched or shown.
        var remarks: [String] = []
        /// False if too few nodes were searched, or if the list is cut and shows no held lock.
        var isCertain = true

        var text: String {
            !statuses.isEmpty
                ? statuses.text : isCertain ? "no key has this prefix" : "it is not known which locks have this prefix"
        }
    }

    private static func search(_ prefix: [UInt8], _ readOnlyClient: ReadOnlyClient) async throws -> View {
        let limit = Redlock.resourcesPerStatus
        let found = try await readOnlyClient.search(
            prefix, limit: limit, within: readOnlyClient.redlock.configuration.nodeTimeout * timeoutsPerSearch)
        let statuses = try await readOnlyClient.redlock.statuses(of: found.names.map { Resource(bytes: $0) })
        // A lock may have ended since it was found.
        var view = View(
            statuses: statuses.filter { $0.state != .free && !$0.isFencingNumber && !$0.isNoteOfJob },
            remarks: found.failures,
            isCertain: readOnlyClient.findsAll(on: found.searched))
        if !view.isCertain { view.remarks.append("too few nodes could be searched, so locks may be missing") }
        if found.isCut {
            view.isCertain = view.isCertain && view.statuses.contains { $0.state == .held }
            view.remarks.append("the list is cut: more than \(limit) keys have this prefix; give a longer one")
        }
        return view
    }

    /// The status of each name, or of its latest scheduled run if it is the name of a job: that name itself is free even while it runs.
    private static func withLatestRuns(_ names: [Resource], _ redlock: Redlock) async throws -> [LockStatus] {
        var statuses = try await redlock.statuses(of: names)
        for index in names.indices where statuses[index].state == .free {
            let note = names[index].bytes.prefix { $0 != Command.runSeparator } + [Command.runSeparator]
            guard let run = try? await redlock.status(of: Resource(bytes: note)).owner, run.isForeign,
                (note + run.id.utf8).starts(with: names[index].bytes + [Command.runSeparator]),
                let status = try? await redlock.status(of: Resource(bytes: note + run.id.utf8))
            else { continue }
            if status.state != .free { statuses[index] = status }
        }
        return statuses
    }

    @MainThread
    private static func list(_ arguments: Arguments) async throws -> Int32 {
        guard arguments.operands.count <= 1 else { throw UsageError("give at most one prefix") }
        return try await ReadOnlyClient.using(arguments) { readOnlyClient in
            let time = readOnlyClient.redlock.configuration.nodeTimeout * timeoutsPerSearch
            let found = try await readOnlyClient.search(
                arguments.operands.first ?? [], limit: keysPerList, within: time)
            let names = found.names.map { Resource(bytes: $0) }.filter {
                (try? readOnlyClient.redlock.configuration.key(of: $0)) != nil
            }
            var held: [LockStatus] = []
            for start in stride(from: 0, to: names.count, by: Redlock.resourcesPerStatus) {
                held += try await readOnlyClient.redlock.statuses(
                    of: Array(names[start...].prefix(Redlock.resourcesPerStatus))
                )
                .filter { $0.state == .held && $0.kind != .done && $0.owner?.isForeign == false }
            }
            for status in held { Console.say(arguments.has("json") ? status.json : status.description) }
            for failure in found.failures { Console.complain("redlock list: \(failure)") }
            guard found.isCut || !readOnlyClient.findsAll(on: found.searched) else { return 0 }
            Console.complain(
                "redlock list: locks may be missing" + (found.isCut ? ": there are too many keys; give a prefix" : ""))
            return ExitCode.unavailable
        }
    }

    private static func print(_ view: View, asJSON: Bool) -> Int32 {
        for line in asJSON ? view.statuses.map(\.json) : [view.text] { Console.say(line) }
        for line in view.remarks { Console.complain("redlock status: \(line)") }
        return view.isCertain ? view.statuses.map(\.exitCode).max() ?? ExitCode.free : ExitCode.unavailable
    }

    /// Repeats the probe until a signal ends the program or nobody can read the output. It holds no lock, so it can wait for its
    /// reader.
    @MainThread
    private static func watch(
        _ redlock: Redlock, every interval: Duration, asJSON: Bool, _ look: () async throws -> View
    ) async throws {
        var last = View(statuses: [])
        while Console.isOutputRead {
            let next = ContinuousClock.now + interval
            let view = try await look()
            if Console.outputIsScreen, !asJSON {
                let lines = ["\(Timestamp.now)  every \(interval.argument), Ctrl-C ends", "", view.text] + view.remarks
                Console.redraw(lines.joined(separator: "\n"))
            } else {
                // Locks that a search no longer finds are shown once more.
                let present = Set(view.statuses.map(\.resource))
                let gone = try await redlock.statuses(
                    of: last.statuses.map(\.resource).filter { !present.contains($0) })
                let known = Set(last.statuses.map(\.change))
                for status in view.statuses + gone where asJSON || !known.contains(status.change) {
                    Console.say(asJSON ? status.json : "\(Timestamp.now) \(status)")
                }
                for line in view.remarks where !last.remarks.contains(line) {
                    Console.complain("redlock status: \(line)")
                }
            }
            last = view
            await MainThread.sleepWhileOutputIsRead(until: next)
        }
    }
}

extension LockStatus {
    var exitCode: Int32 {
        switch state {
        case .held: 0
        case .free, .leftover: ExitCode.free
        case .split, .reserved: ExitCode.split
        default: ExitCode.unavailable
        }
    }

    /// Whether the key is a fencing token under the name that earlier versions gave it.
    fileprivate var isFencingNumber: Bool {
        resource.description.hasSuffix(Command.counterSuffix)
            && owner.map { $0.isForeign && Int64($0.id) != nil } == true
    }

    /// Whether the key only names the latest scheduled run of a job.
    fileprivate var isNoteOfJob: Bool { resource.bytes.last == Command.runSeparator && owner?.isForeign == true }

    /// What `--watch` compares: everything but the time.
    fileprivate var change: String {
        let owners = (holders.isEmpty ? owner.map { [$0] } ?? [] : holders).map(\.id).sorted()
        return
            "\(resource) \(state.rawValue) \(kind.rawValue) \(owners) \(keys) \(answers) \(waiting) \(hasWaitingWriter) \(waiters)"
    }
}
