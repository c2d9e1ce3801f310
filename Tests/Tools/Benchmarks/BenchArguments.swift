import RedlockCommandSupport
import RedlockText

/// The arguments of `redlock-bench`.
struct BenchArguments: Sendable {
    let options: BenchOptions
    let asJSON: Bool

    init(_ arguments: Arguments) throws(UsageError) {
        _ = try arguments.words(atMost: 0)
        var options = arguments.has("quick") ? BenchOptions.quick : BenchOptions()
        options.rounds = try arguments.number("rounds", BenchOptions.roundLimits, otherwise: options.rounds)
        options.time = try arguments.time("time", BenchOptions.timeLimits) ?? options.time
        if let list = arguments.value("callers") { options.callers = try Self.callers(list) }
        options.contenders = try arguments.number(
            "contenders", BenchOptions.contenderLimits, otherwise: options.contenders)
        options.memoryCount = try arguments.number("leases", BenchOptions.memoryLimits, otherwise: options.memoryCount)
        options.nodes = arguments.values("node")
        let schemes = options.nodes.map { $0.prefix { $0 != ":" }.lowercased() }
        guard !schemes.contains("rediss"), !schemes.contains("valkeys") else {
            throw UsageError("bench needs redis:// nodes; to measure TLS, use --tls")
        }
        let cases = arguments.values("case").compactMap { BenchOptions.Case(rawValue: $0) }
        if !cases.isEmpty {
            options.cases = cases
        } else if !options.nodes.isEmpty {
            options.cases.removeAll(where: \.needsOwnNodes)
        }
        options.usesTLS = arguments.has("tls")
        if let complaint = options.complaint { throw UsageError(complaint) }
        self.options = options
        asJSON = arguments.has("json")
    }

    private static func callers(_ list: String) throws(UsageError) -> [Int] {
        var callers: [Int] = []
        for word in list.split(separator: ",", omittingEmptySubsequences: false) {
            guard let number = Int(word) else {
                throw UsageError(
                    "--callers '\(list.withoutCredentials)' is not a list of whole numbers such as 1,16,64")
            }
            callers.append(number)
        }
        return callers
    }
}
