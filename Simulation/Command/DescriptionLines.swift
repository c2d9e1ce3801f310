import RedlockCommandSupport
import RedlockSimulation

/// The lines of a description: those of the file that the command names, and then its options.
///
/// An option replaces what the file says about the same setting. Faults add up. What the file expects holds only for the file as it is.
struct DescriptionLines {
    private(set) var lines: [RunDescription.Line]

    static let wellKnown = Scenario.wellKnown.keys.sorted()

    static let help = """
        FILE has the same options, one on each line, without the dashes and quotes:
          nodes 3          # a comment
          at 10s kill node 2 for 5s
        Options override its settings, and add to its faults. These files are built in:
          \(wellKnown.joined(separator: ", "))
        """

    /// - Parameter file: Nil for the command's only operand, if it has one.
    init(_ arguments: Arguments, file: String? = nil, options: [Option] = RunDescription.options) throws {
        let given = options.flatMap { option in arguments.values(option.name).map { (name: option.name, value: $0) } }
        let overridden = Set(given.flatMap { [RunDescription.setting(of: $0), "expect"] }).subtracting(
            FaultDescription.timings)
        let text = try (file ?? arguments.words(atMost: 1).first).map(Self.text) ?? ""
        let own = RunDescription.lines(in: text)
        if !given.isEmpty, own.contains(where: { $0.name == "expect" }) {
            Console.say("The options change the file's run, so its expectations are not checked.")
        }
        lines = own.filter { !overridden.contains(RunDescription.setting(of: $0)) } + given
    }

    /// Each file that the command names, with the command's options.
    static func scenarios(_ arguments: Arguments) throws -> [Scenario] {
        if let output = RunCommand.outputs.map(\.name).first(where: arguments.has) {
            throw UsageError("--\(output) needs a single run")
        }
        return try arguments.words(atMost: 10_000).map { file in
            do {
                return try Scenario(file, description: DescriptionLines(arguments, file: file).description())
            } catch let error as UsageError {
                throw UsageError("\(file): \(error)")
            }
        }
    }

    /// Removes the lines of this name, and returns their values.
    mutating func take(_ name: String) -> [String] {
        defer { lines.removeAll { $0.name == name } }
        return lines.filter { $0.name == name }.map(\.value)
    }

    func description() throws -> RunDescription {
        if let line = lines.first(where: { ["vary", "seeds"].contains($0.name) }) {
            throw UsageError("the file has `\(line.name)`; run it with `redlock-sim experiment`")
        }
        let description = try RunDescription(lines)
        _ = try description.settings["mutant"].map(RedlockSim.mutant)
        return description
    }

    /// A user's own file comes before a built-in one of the same name.
    private static func text(of file: String) throws -> String {
        do { return try File.text(file) } catch {
            guard let text = Scenario.wellKnown[file] else {
                throw UsageError("\(error); name a file, \(wellKnown.alternatives)")
            }
            return text
        }
    }
}
