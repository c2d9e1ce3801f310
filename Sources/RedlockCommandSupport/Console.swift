package import RedlockPlatform

/// The output of a program on standard output and standard error.
///
/// The only control characters that a terminal gets are line breaks, tabs and the sequences that this type adds. All
/// others are escaped, because names of commands, resources and nodes, and texts of servers, come from outside.
package enum Console {
    package enum Stream: CaseIterable, Sendable {
        case output
        case errors

        var descriptor: Int32 { self == .output ? STDOUT_FILENO : STDERR_FILENO }
    }

    package enum Style: String, CaseIterable, Sendable {
        case good = "32"
        case warning = "33"
        case bad = "1;31"
        case strong = "1"
    }

    /// Prints one or more lines on standard output.
    package static func say(_ text: String) { write(text + "\n", to: .output) }

    /// Prints one or more lines on standard error.
    ///
    /// - Parameter isLast: Whether nothing follows. A full queue does not drop the last text.
    package static func complain(_ text: String, isLast: Bool = false) {
        write(text + "\n", to: .errors, isLast: isLast)
    }

    /// Colours a text for a terminal, unless NO_COLOR is set (https://no-color.org).
    package static func styled(_ text: String, style: Style, on stream: Stream = .output) -> String {
        let showsColours = stream == .output ? outputShowsColours : errorsShowColours
        return showsColours ? String(style.mark) + text + String(Style.end) : text
    }

    /// Prints a line that the next one replaces. Prints nothing if standard error is no terminal.
    package static func progress(_ text: String) {
        if errorsAreWatched { writeRaw("\r\u{1b}[K" + shown(text), to: .errors) }
    }

    package static func endProgress() { progress("") }

    /// Whether standard error is a terminal.
    package static let errorsAreWatched = isatty(STDERR_FILENO) == 1

    /// Whether standard output is a terminal with cursor control.
    package static let outputIsScreen = isatty(STDOUT_FILENO) == 1 && variable("TERM") != "dumb"

    /// Lets blocked signals end the program while it waits for a reader of its output.
    ///
    /// This has no effect on queued output.
    package static func letSignalsEndWrites(_ signals: sigset_t) {
        interrupting.withLock { $0 = signals }
    }

    private static let interrupting = Locked<sigset_t?>(nil)

    private static let outputShowsColours = showsColours(.output)
    private static let errorsShowColours = showsColours(.errors)

    private static func variable(_ name: String) -> String {
        environmentVariable(name) ?? ""
    }

    private static func showsColours(_ stream: Stream) -> Bool {
        isatty(stream.descriptor) == 1 && variable("NO_COLOR").isEmpty && variable("TERM") != "dumb"
    }
}

// MARK: - Queues

extension Console {
    /// How long ``flush()`` waits for queued output, in nanoseconds.
    private static let flushLimit: Int64 = 2_000_000_000

    private static let errorQueue = Locked<OutputQueue?>(nil)

    /// Makes printing on standard error non-blocking. A thread writes the lines, and lines beyond `OutputQueue.limitBytes`
    /// are dropped.
    ///
    /// - Parameter droppedLine: Returns the line that says how many lines were dropped.
    /// - Throws: ``ThreadError`` if the system refuses a thread.
    package static func queueErrors(droppedLine: @escaping @Sendable (Int) -> String) throws(ThreadError) {
        let queue = try OutputQueue(to: STDERR_FILENO, droppedLine: droppedLine)
        errorQueue.withLock { $0 = queue }
    }

    /// Waits until queued output is written, at most 2 s. Call it before the program ends.
    package static func flush() {
        errorQueue.withLock { $0 }?.flush(atMost: flushLimit)
    }

    /// The `errno` of the first failed write to standard output; nil if none failed. A reader that left is no failure.
    package static var writeFailure: Int32? {
        if case .failed(let number) = outputProblem.withLock({ $0 }) { number } else { nil }
    }

    /// The first problem of a write to standard output.
    private static let outputProblem = Locked<WriteProblem?>(nil)

    private static func write(_ text: String, to stream: Stream, isLast: Bool = false) {
        writeRaw(shown(text), to: stream, isLast: isLast)
    }

    private static func writeRaw(_ text: String, to stream: Stream, isLast: Bool = false) {
        if stream == .errors, let queue = errorQueue.withLock({ $0 }) {
            queue.add(text, isLast: isLast)
            return
        }
        var before = sigset_t()
        if var signals = interrupting.withLock({ $0 }) { unsafe pthread_sigmask(SIG_UNBLOCK, &signals, &before) }
        let problem = writeBlocking([UInt8](text.utf8), to: stream.descriptor)
        if interrupting.withLock({ $0 != nil }) { unsafe pthread_sigmask(SIG_SETMASK, &before, nil) }
        if stream == .output { outputProblem.withLock { $0 = $0 ?? problem } }
    }
}

// MARK: - Marks

extension Console.Style {
    // Until a text is printed, Unicode noncharacters stand for the sequences of a terminal. This distinguishes them
    // from sequences that came from outside.

    fileprivate static let end = Unicode.Scalar(0xfdd0 as UInt32)!

    fileprivate var mark: Unicode.Scalar { Unicode.Scalar(0xfdd1 + UInt32(Self.allCases.firstIndex(of: self)!))! }

    fileprivate static func sequence(for scalar: Unicode.Scalar) -> String? {
        if scalar == end { return "\u{1b}[0m" }
        return allCases.first { $0.mark == scalar }.map { "\u{1b}[\($0.rawValue)m" }
    }
}

extension Console {
    /// The text as it is printed: marks become sequences, and other control characters are escaped.
    private static func shown(_ text: String) -> String {
        let isPlain = text.utf8.allSatisfy { (0x20..<0x7f).contains($0) || $0 == 0x0a || $0 == 0x09 }
        if isPlain { return text }
        var shown = ""
        for scalar in text.unicodeScalars {
            if let sequence = Style.sequence(for: scalar) {
                shown += sequence
            } else if scalar == "\n" || scalar == "\t" {
                shown.unicodeScalars.append(scalar)
            } else {
                shown += String(scalar).printable
            }
        }
        return shown
    }
}
