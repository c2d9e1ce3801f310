import RedlockCommandSupport
import RedlockHost
import RedlockPlatform
import RedlockSimulation

/// A patched copy of the core and the node model, and the programs built from the copy. Mutants are applied to this
/// copy, so that Sources never contains a deliberate bug.
struct LibraryCopy {
    struct Source {
        let module: String
        /// The path below the folder of the module.
        let path: String
        let text: String

        /// The names of all files are unique.
        var name: String { String(path.split(separator: "/").last ?? "") }
    }

    let folder: String
    private(set) var sources: [Source] = []

    /// Reads the sources, and deletes the copies of files that are gone.
    init(in folder: String) throws {
        self.folder = folder
        try File.makeFolder(folder)
        for module in ["RedlockCore", "RedlockJobs", "RedlockNodeModel"] {
            let files = try ChildProcess.run(["find", "Sources/\(module)", "-name", "*.swift", "-printf", "%P\\n"])
            guard files.status == .exited(0) else {
                throw UsageError("mutants are built from the library's sources; run this in the root of the repository")
            }
            sources += try files.lines.sorted().map {
                Source(module: module, path: $0, text: try File.text("Sources/\(module)/\($0)"))
            }
            try File.makeFolder("\(folder)/\(module)")
            let current = sources.map(\.name) + ["Switch.swift"]
            File.remove(in: "\(folder)/\(module)") { !current.contains($0) }
        }
    }

    /// Leaves a file alone that has this text, so that it is not compiled again.
    func write(_ text: String, as name: String, of module: String = "RedlockCore") throws {
        let path = "\(folder)/\(module)/\(name)"
        if (try? File.text(path)) != text { try File.write(text, to: path) }
    }

    private func buildSimulator() throws {
        let output = try ChildProcess.run([
            "env", "REDLOCK_MUTATED_SOURCES=\(folder)", "SWIFT_DETERMINISTIC_HASHING=1", "swift", "build",
            "--scratch-path", folder, "-c", "release", "--product", "redlock-sim", "-Xswiftc", "-DMUTANTS",
            "-debug-info-format", "none",
        ])
        guard output.status != .exited(0) else { return }
        let errors = output.lines.filter { $0.contains("error") }.prefix(10)
        throw File.Failure(description: "could not build the mutants:\n" + errors.joined(separator: "\n"))
    }

    /// Unless this program has the patches of the mutants: builds a simulator that has them, and runs this command line
    /// in it.
    static func requirePatches() throws {
        guard !Mutant.arePatchesCompiled else { return }
        let copy = try LibraryCopy(in: ".build-mutants")
        let patches = Patch.all(in: try File.text(Patch.path))
        for source in copy.sources {
            try copy.write(
                Patch.apply(patches.filter { $0.file == source.name }, to: source.text), as: source.name,
                of: source.module)
        }
        try copy.write(Mutant.switchSource, as: "Switch.swift")
        Console.complain(
            "redlock-sim: building a simulator with the mutants in \(copy.folder); the first time takes minutes")
        try copy.buildSimulator()
        let program = "\(copy.folder)/release/redlock-sim"
        unsafe execv(program, CommandLine.unsafeArgv)
        throw File.Failure(description: "cannot run \(program)")
    }
}
