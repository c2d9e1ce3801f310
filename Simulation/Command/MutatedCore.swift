import RedlockCommandSupport
import RedlockHost
import RedlockSimulation

/// A copy of RedlockCore with mutations behind switches, and the programs that are built with it.
struct MutatedCore {
    static let sources = "Sources/RedlockCore"
    /// Package.swift has the same path.
    static let folder = ".build-mutation"
    static let tests = "\(folder)/debug/redlockPackageTests.xctest"
    static let simulator = "\(folder)/release/redlock-sim"
    /// The most builds that may fail because of mutations that do not compile.
    private static let tries = 20

    /// The text of each file, by its path below the folder of the core.
    private var texts: [(file: String, text: String)] = []

    init() throws {
        let files = try ChildProcess.run(["find", Self.sources, "-name", "*.swift"])
        guard files.status == .exited(0) else { throw UsageError("mutate must be started in the repository") }
        for path in files.lines.sorted() {
            let file = String(path.dropFirst(Self.sources.count + 1))
            texts.append((file, String(decoding: try File.read(path), as: UTF8.self)))
        }
    }

    var mutations: [Mutation] { mutable.flatMap { Mutation.all(in: $0.text, file: $0.file) } }
    var wrongValues: [Mutation] { Mutation.wrongValues(in: mutable) }

    /// The check of the engine is itself a test.
    private var mutable: [(file: String, text: String)] { texts.filter { $0.file != "Engine+Check.swift" } }

    /// Builds the core with these mutations. Returns the numbers of those that do not compile and are left out.
    func build(with mutations: [Mutation]) throws -> Set<Int> {
        try File.makeFolder(Self.folder)
        try File.makeFolder("\(Self.folder)/core")
        try write(Mutation.support(for: mutations), to: "Mutations.swift")
        // The list of the last build saves the builds that fail.
        let memory = "\(Self.folder)/refused.txt"
        var refused = Set((Folder.text(of: memory) ?? "").split(separator: "\n").map { String($0) })
        for _ in 0..<Self.tries {
            let kept = mutations.indices.filter { !refused.contains(mutations[$0].name) }
            for (file, text) in texts {
                let here = kept.filter { mutations[$0].file == file }.map { ($0, mutations[$0]) }
                try write(Mutation.rewrite(text, with: here), to: file)
            }
            let output = try Self.swift("--target", "RedlockCore", "-Xswiftc", "-continue-building-after-errors")
            guard output.status != .exited(0) else { return Set(mutations.indices).subtracting(kept) }
            let blamed = Set(output.lines).flatMap { Self.blame(kept, of: mutations, for: $0) }
            guard !blamed.isEmpty else { throw Self.failure(output) }
            refused.formUnion(blamed.map(\.name))
            try File.write(refused.sorted().joined(separator: "\n"), to: memory)
        }
        throw File.Failure(description: "the mutated core does not build after \(Self.tries) tries")
    }

    func buildTests() throws {
        try Self.build("--product", "redlockPackageTests", "-Xswiftc", "-continue-building-after-errors")
    }

    func buildSimulator() throws { try Self.build("-c", "release", "--product", "redlock-sim") }

    /// Leaves a file alone that has this text, so that it is not compiled again.
    private func write(_ text: String, to file: String) throws {
        let path = "\(Self.folder)/core/\(Self.flat(file))"
        if (try? File.read(path)) != [UInt8](text.utf8) { try File.write(text, to: path) }
    }

    /// The names of a module's files are unique.
    private static func flat(_ file: String) -> Substring { file.split(separator: "/").last ?? "" }

    /// The wrong values at an error of the compiler, or else the mutations on the line that is nearest to it.
    private static func blame(_ kept: [Int], of mutations: [Mutation], for message: String) -> [Mutation] {
        let parts = message.split(separator: ":")
        guard parts.count > 3, parts[3] == " error", let line = Int(parts[1]), let column = Int(parts[2]) else {
            return []
        }
        let lines = (Folder.text(of: String(parts[0])) ?? "").split(separator: "\n", omittingEmptySubsequences: false)
        let swaps = Mutation.swaps(at: column - 1, of: lines.dropFirst(line - 1).first ?? "")
        guard swaps.isEmpty else { return swaps.map { mutations[$0] } }
        let inFile = kept.map { mutations[$0] }.filter { flat($0.file) == flat(String(parts[0])) }
        let nearest = inFile.map { abs($0.line - line) }.min()
        return inFile.filter { abs($0.line - line) == nearest }
    }

    private static func swift(_ arguments: String...) throws -> ChildProcess.Outcome { try swift(arguments) }

    private static func swift(_ arguments: [String]) throws -> ChildProcess.Outcome {
        let settings = ["REDLOCK_MUTATED_CORE=yes", "SWIFT_DETERMINISTIC_HASHING=1"]
        return try ChildProcess.run(["env"] + settings + ["swift", "build", "--scratch-path", folder] + arguments)
    }

    private static func build(_ arguments: String...) throws {
        let output = try swift(arguments)
        guard output.status == .exited(0) else { throw failure(output) }
    }

    private static func failure(_ output: ChildProcess.Outcome) -> File.Failure {
        let errors = output.lines.filter { $0.contains("error") }.prefix(10)
        return File.Failure(description: "the mutated core does not build:\n" + errors.joined(separator: "\n"))
    }
}
