internal import CRedlockProcess
internal import RedlockPlatform

extension [[UInt8]] {
    /// The arguments of this program, as bytes.
    ///
    /// - Parameter commandLine: Swift's own arguments, which it reads from /proc. They are used if the loader passed
    ///   no arguments.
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
