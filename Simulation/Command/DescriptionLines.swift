import RedlockCommandSupport
import RedlockSimulation
import RedlockText

/// The lines of a run description: first the lines of the file given on the command line, then the command-line
/// options.
///
/// An option overrides the same setting in the file, but faults from both are combined. The file's `expect` lines are
/// checked only if no option changes the run.
struct DescriptionLines {
    private(set) var lines: [RunDescription.Line]
    private let file: String?
    /// The lines of the file that apply, with their numbers.
    private let own: [(number: Int, line: RunDescription.Line)]
    private let given: [RunDescription.Line]

    private static let ofExperiments = ["vary", "seeds"]
    /// The maximum length of a message about a file, in Unicode scalars.
    private static let messageLength = 800
    /// The maximum number of lines in which a mistake gets its line number. Each step of that search reads the file
    /// again, which takes seconds for the largest files.
    private static let searchedLines = 2_000

    static let wellKnown = Scenario.wellKnown.keys.sorted()

    static let help = """
        FILE has the same options, one per line, without the dashes and quotes:
          nodes 3          # a comment
          at 10s kill node 2 for 5s
        Options override its settings, and add to its faults. These files are built in:
          \(wellKnown.joined(separator: ", "))
        """

    /// - Parameter file: Nil for the command's only operand, if it has one.
    init(_ arguments: Arguments, file: String? = nil, options: [Option] = RunDescription.options) throws {
        given = options.flatMap { option in arguments.values(option.name).map { (name: option.name, value: $0) } }
        let overridden = Set(given.flatMap { [RunDescription.setting(of: $0), "expect"] }).subtracting(
            FaultDescription.timings)
        self.file = try file ?? arguments.words(atMost: 1).first
        let text = try self.file.map(Self.text) ?? ""
        if let file = self.file { try ScenarioLimits.check(text, of: file) }
        let all = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated().flatMap {
            index, text in
            RunDescription.lines(in: String(text)).map { (number: index + 1, line: $0) }
        }
        if !given.isEmpty, all.contains(where: { $0.line.name == "expect" }) {
            Console.say("The options change the file's run, so its expectations are not checked.")
        }
        own = all.filter { !overridden.contains(RunDescription.setting(of: $0.line)) }
        lines = own.map(\.line) + given
    }

    /// Each file that the command names, with the command's options.
    static func scenarios(_ arguments: Arguments) throws -> [Scenario] {
        if let output = RunCommand.outputs.map(\.name).first(where: arguments.has) {
            throw UsageError("--\(output) needs a single run")
        }
        return try arguments.words(atMost: 10_000).map { file in
            try DescriptionLines(arguments, file: file).read { try Scenario(file, description: $0) }
        }
    }

    /// Removes the lines of this name, and returns their values.
    mutating func take(_ name: String) -> [String] {
        defer { lines.removeAll { $0.name == name } }
        return lines.filter { $0.name == name }.map(\.value)
    }

    /// Passes the description to `body`. A mistake that either of them finds in the file gets its line number.
    func read<Value>(_ body: (RunDescription) throws -> Value) throws -> Value {
        do { return try body(description()) } catch let error as UsageError {
            guard let file, !causes(error, linesOfFile: 0) else { throw error }
            // An option can invalidate a line that is right in the file by itself.
            let isFileWrong = given.isEmpty || causes(error, own.map(\.line))
            let options = isFileWrong ? "" : "with \(given.map { "--" + $0.name }.joined(separator: ", ")): "
            throw UsageError(
                "\(options)\(file)\(lineNumber(of: error).map { ":\($0)" } ?? ""): \(Self.shortened(error))")
        }
    }

    /// A message quotes the wrong line, which may be very long. It ends with the advice, so the middle is left out.
    private static func shortened(_ error: UsageError) -> String {
        let text = error.description.unicodeScalars
        guard text.count > messageLength else { return error.description }
        return "\(Substring(text.prefix(messageLength / 4)))…\(Substring(text.suffix(messageLength * 3 / 4)))"
    }

    /// Many mistakes show only when all lines are combined. So this searches for the shortest beginning of the file
    /// that has the mistake.
    private func lineNumber(of error: UsageError) -> Int? {
        guard own.count <= Self.searchedLines, causes(error, linesOfFile: own.count) else { return nil }
        var right = 0
        var wrong = own.count
        while wrong - right > 1 {
            let middle = (right + wrong) / 2
            if causes(error, linesOfFile: middle) { wrong = middle } else { right = middle }
        }
        return own[right].number
    }

    private func causes(_ mistake: UsageError, linesOfFile count: Int) -> Bool {
        causes(mistake, own.prefix(count).map(\.line) + given)
    }

    private func causes(_ mistake: UsageError, _ lines: [RunDescription.Line]) -> Bool {
        let lines = lines.filter { !Self.ofExperiments.contains($0.name) }
        do { _ = try RunDescription(lines).plan() } catch { return "\(error)" == mistake.description }
        return false
    }

    private func description() throws -> RunDescription {
        if let line = lines.first(where: { Self.ofExperiments.contains($0.name) }) {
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
                throw UsageError("\(error); specify a file, \(wellKnown.alternatives)")
            }
            return text
        }
    }
}
