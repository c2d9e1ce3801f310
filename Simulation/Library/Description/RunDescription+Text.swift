import RedlockCommandSupport

// Converts run descriptions to and from text, and builds the description of any schedule.

extension RunDescription {
    /// Splits a file. It also reads lines that were copied from a command, with their dashes, quotes and backslashes.
    package static func lines(in text: String) -> [Line] {
        text.split(whereSeparator: \.isNewline).compactMap { line in
            let words = line.prefix { $0 != "#" }.filter { !"'\"\\".contains($0) }.split(whereSeparator: \.isWhitespace)
            return words.first.map { name in
                (String(name.trimmingPrefix("--")), words.count == 1 ? "on" : words.dropFirst().joined(separator: " "))
            }
        }
    }

    package init(text: String) throws { try self.init(Self.lines(in: text)) }

    var settingLines: [Line] { RunSetting.names.compactMap { name in settings[name].map { (name, $0) } } }

    /// A shell command that runs this description. The maintainers' settings are no options, so they go through
    /// standard input.
    package func command(_ subcommand: String = "run") -> String {
        let lines = settingLines + faults.map(\.line) + steps.map { ("at", $0.text) }
        let names = Self.options.map(\.name)
        let options = lines.filter { names.contains($0.name) }.map {
            $1.contains(" ") ? "--\($0) '\($1)'" : "--\($0) \($1)"
        }
        guard options.count < lines.count else {
            return (["redlock-sim", subcommand] + options).joined(separator: " ")
        }
        return
            "printf '%s\\n' \(lines.map { "'\($0) \($1)'" }.joined(separator: " ")) | redlock-sim \(subcommand) /dev/stdin"
    }
}

extension FaultSchedule {
    /// The schedule of a description that is part of this program.
    package init(builtIn text: String) {
        do { self = try RunDescription(text: text).schedule() } catch { preconditionFailure("\(error), in:\n\(text)") }
    }

    /// A file that gives this schedule. It has only the settings that make a difference.
    package var text: String {
        let script = script.filter { $0.at <= stopAt }
        var description = RunDescription()
        description.settings = allSettings
        description.faults = faults.map { FaultDescription($0, in: options) }
        description.steps = script.map { StepDescription($0, in: options) }
        let whole = try? description.scheduleWithoutEvents()
        // A later line refines an earlier one. The second pass drops lines that only undid a line which has gone since.
        for name in RunSetting.names.reversed() + RunSetting.names where whole != nil && name != "duration" {
            guard description.settings[name] != nil else { continue }
            let shorter = description.setting(name, to: nil)
            if (try? shorter.scheduleWithoutEvents()) == whole { description = shorter }
        }
        let events = zip(
            faults.map(\.at) + script.map(\.at), description.faults.map(\.line.value) + description.steps.map(\.text))
        let lines =
            description.settingLines.map { "\($0) \($1)" } + [""] + events.sorted { $0.0 < $1.0 }.map { "at \($1)" }
        return lines.map { $0 + "\n" }.joined()
    }

    private var allSettings: [String: String] {
        var settings = Dictionary(
            uniqueKeysWithValues: (RunSetting.all + RunSetting.details).map { ($0.name, $0.write(options)) })
        // A default may not be written where its setting does not apply. Neither may the lock of an adapter.
        for setting in RunSetting.all
        where ["persistence", "clock-watch", "quorum", "retry-delay"].contains(setting.name)
            && settings[setting.name] == setting.defaultValue
        {
            settings[setting.name] = nil
        }
        if options.lock == .adapter { settings["lock"] = nil }
        settings["seed"] = String(seed)
        settings["mutant"] = mutant
        settings["duration"] = Format.argument(options.load?.end ?? endAt)
        settings["heal"] = Format.argument(healAt)
        settings["end"] = Format.argument(endAt)
        settings["workload"] = options.load?.kind.rawValue ?? (options.scripted ? "script" : "random")
        if [nil, .requests].contains(options.load?.kind) { settings["locks"] = String(options.resources) }
        guard let load = options.load else { return settings }
        settings["rate"] = load.interval.map { "1/\(Format.argument($0))" }
        settings["work"] = Set([load.work.lowerBound, load.work.upperBound]).sorted().map(Notation.duration.write)
            .joined(separator: "..")
        if load.kind != .leader { settings["wait"] = Notation.duration.write(load.wait) }
        return settings
    }
}
