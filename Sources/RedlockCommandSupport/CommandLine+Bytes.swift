internal import CRedlockProcess
internal import RedlockPlatform

extension [[UInt8]] {
    /// Returns this program's command-line arguments as bytes. A C constructor function in `CRedlockProcess` saves the
    /// arguments at startup.
    ///
    /// - Parameter commandLine: Used only if the constructor received no arguments, as with musl. Swift reads
    ///   `CommandLine` from /proc, which may not be mounted.
    package init(of commandLine: CommandLine.Type) {
        let kept = unsafe cprocess_words()
        guard unsafe kept.count > 0, let words = unsafe kept.words else {
            self = unsafe Self.copyWords(count: Int(commandLine.argc), from: commandLine.unsafeArgv)
            return
        }
        self = unsafe Self.copyWords(count: Int(kept.count), from: words)
    }

    private static func copyWords(count: Int, from words: UnsafePointer<UnsafeMutablePointer<CChar>?>) -> [[UInt8]] {
        (0..<count).map { index in
            guard let word = unsafe words[index] else { return [] }
            return unsafe [UInt8](UnsafeRawBufferPointer(start: word, count: strlen(word)))
        }
    }
}
