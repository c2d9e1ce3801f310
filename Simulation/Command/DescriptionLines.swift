import RedlockCommandSupport
import RedlockSimulation

/// The lines of a description: those of the file that the command names, and then its options.
///
/// An option replaces what the file says about the same setting. Faults add up.
struct DescriptionLines {
    private(set) var lines: [RunDescription.Line]

    static let help = """
        FILE has the same options, one on each line, without the dashes and quotes:
            nodes 3          # a comment
            at 10s kill node 2 for 5s
        Options override its settings, and add to its faults.
        """

    init(_ arguments: Arguments, options: [Option] = RunDescription.options) throws {
        let given = options.flatMap { option in
            arguments.values(option.name).map { (name: option.name, value: option.value == nil ? "on" : $0) }
        }
        let overridden = Set(given.map(Self.setting)).subtracting(FaultDescription.timings)
        lines =
            try arguments.words(atMost: 1).flatMap(Self.read).filter { !overridden.contains(Self.setting($0)) } + given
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

    /// The setting that a line decides.
    private static func setting(_ line: RunDescription.Line) -> String {
        line.name == "vary" ? String(line.value.prefix { $0 != "=" }) : line.name
    }

    /// Also reads lines that were copied from a command, with their dashes, quotes and backslashes.
    private static func read(_ path: String) throws -> [RunDescription.Line] {
        try File.text(path).split(whereSeparator: \.isNewline).compactMap { line in
            let words = line.prefix { $0 != "#" }.filter { !"'\"\\".contains($0) }.split(whereSeparator: \.isWhitespace)
            return words.first.map { name in
                (String(name.trimmingPrefix("--")), words.count == 1 ? "on" : words.dropFirst().joined(separator: " "))
            }
        }
    }
}
