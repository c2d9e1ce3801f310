import RedlockCommandSupport
import RedlockHost
import RedlockSimulation

/// A copy of RedlockCore with mutations behind switches, and the programs that are built with it.
struct MutatedCore {
    static let folder = ".build-mutation"
    static let tests = "\(folder)/debug/redlockPackageTests.xctest"
    static let simulator = "\(folder)/release/redlock-sim"
    /// The most builds that may fail because of mutations that do not compile.
    private static let tries = 20

    private let copy: LibraryCopy

    init() throws { copy = try LibraryCopy(in: Self.folder) }

    var mutations: [Mutation] { mutable.flatMap { Mutation.all(in: $0.text, file: $0.file) } }
    var wrongValues: [Mutation] { Mutation.wrongValues(in: mutable) }

    /// The check of the engine is itself a test.
    private var mutable: [(file: String, text: String)] {
        copy.sources.filter { $0.module == "RedlockCore" && $0.path != "Engine+Check.swift" }.map { ($0.path, $0.text) }
    }

    /// Builds the core with these mutations. Returns the numbers of those that do not compile and are left out.
    func build(with mutations: [Mutation]) throws -> Set<Int> {
        try copy.write(Mutation.support(for: mutations), as: "Switch.swift")
        // The list of the last build saves the builds that fail.
        let memory = "\(Self.folder)/refused.txt"
        var refused = Set((Folder.text(of: memory) ?? "").split(separator: "\n").map { String($0) })
        for _ in 0..<Self.tries {
            let kept = mutations.indices.filter { !refused.contains(mutations[$0].name) }
            for source in copy.sources {
                let here = kept.filter { mutations[$0].file == source.path }.map { ($0, mutations[$0]) }
                try copy.write(Mutation.rewrite(source.text, with: here), as: source.name, of: source.module)
            }
            let output = try copy.tryToBuild(["--target", "RedlockCore", "-Xswiftc", "-continue-building-after-errors"])
            guard output.status != .exited(0) else { return Set(mutations.indices).subtracting(kept) }
            let blamed = Set(output.lines).flatMap { Self.blame(kept, of: mutations, for: $0) }
            guard !blamed.isEmpty else { throw LibraryCopy.failure(output) }
            refused.formUnion(blamed.map(\.name))
            try File.write(refused.sorted().joined(separator: "\n"), to: memory)
        }
        throw File.Failure(description: "the mutated core does not build after \(Self.tries) tries")
    }

    func buildTests() throws {
        try copy.build("--product", "redlockPackageTests", "-Xswiftc", "-continue-building-after-errors")
    }

    func buildSimulator() throws { try copy.build("-c", "release", "--product", "redlock-sim") }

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

}
