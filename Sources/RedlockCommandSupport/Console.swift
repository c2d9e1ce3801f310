package import RedlockPlatform
internal import RedlockText

/// Writes to standard output and standard error.
///
/// All control characters are escaped, except newlines, tabs and the escape sequences that this type adds itself. This
/// protects the terminal, because command names, resource names, node names and server messages are untrusted input.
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
    /// - Parameter isLast: Whether this is the program's final message, which is not dropped even if the output queue
    ///   is full.
    package static func complain(_ text: String, isLast: Bool = false) {
        write(text + "\n", to: .errors, isLast: isLast)
    }

    /// Colours a text for a terminal, unless NO_COLOR is set (https://no-color.org).
    package static func styled(_ text: String, style: Style, on stream: Stream = .output) -> String {
        let showsColours = stream == .output ? outputShowsColours : errorsShowColours
        return showsColours ? String(style.mark) + text + String(Style.end) : text
    }

    /// Prints a progress line that overwrites the previous one. Prints nothing if standard error is not a terminal.
    package static func progress(_ text: String) {
        if errorsAreWatched { writeRaw("\r\u{1b}[K" + shown(text), to: .errors) }
    }

    package static func endProgress() { progress("") }

    /// Whether standard error is a terminal.
    package static let errorsAreWatched = isatty(STDERR_FILENO) == 1

    /// Whether standard output is a terminal with cursor control.
    package static let outputIsScreen = isScreen(.output)

    /// Lets `signals` terminate the program while a write hangs because nobody reads the output. From now on, each
    /// write temporarily removes these signals from the signal mask.
    ///
    /// Background writes are not affected.
    package static func letSignalsEndWrites(_ signals: sigset_t) {
        interrupting.withLock { $0 = signals }
    }

    private static let interrupting = Locked<sigset_t?>(nil)

    private static let outputShowsColours = showsColours(.output)
    private static let errorsShowColours = showsColours(.errors)

    private static func variable(_ name: String) -> String {
        environmentVariable(name) ?? ""
    }

    private static func isScreen(_ stream: Stream) -> Bool {
        isatty(stream.descriptor) == 1 && variable("TERM") != "dumb"
    }

    private static func showsColours(_ stream: Stream) -> Bool { isScreen(stream) && variable("NO_COLOR").isEmpty }
}

// MARK: - Queues

extension Console {
    /// The maximum time that ``flush()`` waits for queued output, in nanoseconds.
    private static let flushLimit: Int64 = 2_000_000_000

    private static let errorQueue = Locked<OutputQueue?>(nil)

    /// Makes printing on standard error non-blocking. A background thread writes the queued lines, and lines beyond
    /// `OutputQueue.limitBytes` are dropped.
    ///
    /// - Parameter droppedLine: Returns the message that reports the number of dropped lines.
    /// - Throws: ``ThreadError`` if the thread cannot be created.
    package static func queueErrors(droppedLine: @escaping @Sendable (Int) -> String) throws(ThreadError) {
        let queue = try OutputQueue(to: STDERR_FILENO, droppedLine: droppedLine)
        errorQueue.withLock { $0 = queue }
    }

    /// Waits up to 2 s for queued output to be written. Call this before the program exits.
    package static func flush() {
        errorQueue.withLock { $0 }?.flush(atMost: flushLimit)
    }

    /// The `errno` of the first failed write to standard output; nil if none failed. A pipe closed by its reader is not
    /// treated as a failure.
    package static var writeFailure: Int32? {
        if case .failed(let number) = outputProblem.withLock({ $0 }) { number } else { nil }
    }

    /// The first error from writing to standard output, including a closed pipe.
    private static let outputProblem = Locked<WriteProblem?>(nil)

    private static func write(_ text: String, to stream: Stream, isLast: Bool = false) {
        writeRaw(shown(text), to: stream, isLast: isLast)
    }

    private static func writeRaw(_ text: String, to stream: Stream, isLast: Bool = false) {
        if stream == .errors, let queue = errorQueue.withLock({ $0 }) {
            queue.add(text, isLast: isLast)
            return
        }
        let problem = writeInterruptibly([UInt8](text.utf8), to: stream.descriptor)
        if stream == .output { outputProblem.withLock { $0 = $0 ?? problem } }
    }

    private static func writeInterruptibly(_ bytes: [UInt8], to descriptor: Int32) -> WriteProblem? {
        guard var signals = interrupting.withLock({ $0 }) else { return writeBlocking(bytes, to: descriptor) }
        var before = sigset_t()
        unsafe pthread_sigmask(SIG_UNBLOCK, &signals, &before)
        defer { unsafe pthread_sigmask(SIG_SETMASK, &before, nil) }
        return writeBlocking(bytes, to: descriptor)
    }
}

// MARK: - Marks

extension Console.Style {
    // Styles are stored as placeholders (Unicode noncharacters), which become ANSI escape sequences when the text is
    // printed. So any escape sequence that is already in the text is untrusted input, and is made harmless.

    fileprivate static let end = Unicode.Scalar(0xfdd0 as UInt32)!

    fileprivate var mark: Unicode.Scalar { Unicode.Scalar(0xfdd1 + UInt32(Self.allCases.firstIndex(of: self)!))! }

    fileprivate static func sequence(for scalar: Unicode.Scalar) -> String? {
        if scalar == end { return "\u{1b}[0m" }
        return allCases.first { $0.mark == scalar }.map { "\u{1b}[\($0.rawValue)m" }
    }
}

extension Console {
    /// Prepares text for printing: replaces style placeholders with ANSI escape sequences, and escapes other control
    /// characters.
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
