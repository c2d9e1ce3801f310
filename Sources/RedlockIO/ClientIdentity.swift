internal import RedlockCore
internal import RedlockPlatform
internal import RedlockText

/// The names that identify a client to an operator who inspects the nodes. The lock algorithm does not use them.
package struct ClientIdentity: Hashable, Sendable {
    /// The text that is stored after the owner ID in the value of each lock key. Printable ASCII, at most
    /// ``Limits/labelBytes``; empty for no label.
    package let label: String
    /// The name for `CLIENT SETNAME`, without spaces; nil to leave the connections unnamed.
    package let connectionName: String?

    package static let anonymous = ClientIdentity(label: "", connectionName: nil)

    private init(label: String, connectionName: String?) {
        self.label = label
        self.connectionName = connectionName
    }

    /// Returns the identity of this process, with a label such as `web-3 pid=4711 start=2026-02-03T04:05:06Z`.
    ///
    /// - Parameter text: Extra text to append to the label. Printable ASCII, at most ``Limits/holderBytes``.
    package static func process(adding text: String = "") -> ClientIdentity {
        let start = startOfProcess.map { " start=\(utcText(secondsSince1970: Int64($0)))" } ?? ""
        let rest = " pid=\(getpid())\(start)" + (text.isEmpty ? "" : " \(text)")
        // Truncate the host name, which is the only part that can make the label too long.
        let host = String(host.prefix(Limits.labelBytes - rest.utf8.count))
        return ClientIdentity(label: host + rest, connectionName: "redlock:\(host):\(getpid())")
    }

    /// The host name of this machine. Bytes that are not printable ASCII are replaced by question marks.
    private static var host: String {
        var name = [CChar](repeating: 0, count: 256)
        guard unsafe gethostname(&name, name.count - 1) == 0 else { return "?" }
        let bytes = name.prefix { $0 != 0 }.map { (0x21...0x7e).contains($0) ? UInt8($0) : 0x3f }
        return bytes.isEmpty ? "?" : String(decoding: bytes, as: UTF8.self)
    }

    /// The start time of this process, in seconds since 1970; nil if it cannot be read from /proc.
    ///
    /// Process IDs are reused, so the start time is needed to identify a process uniquely.
    private static let startOfProcess: Int? = {
        // The program name in `stat` is in parentheses, and may itself contain spaces and parentheses. So count the
        // fields from the last `)`: the start time (field 22) is the 20th field after it.
        guard let fields = Files.text(of: "/proc/self/stat")?.split(separator: ")").last?.split(separator: " "),
            fields.count > 19, let ticks = Int(fields[19]),
            let boot = Files.text(of: "/proc/stat")?.split(separator: "\n").first(where: { $0.hasPrefix("btime ") }),
            let bootedAt = Int(boot.dropFirst(6))
        else { return nil }
        return bootedAt + ticks / max(sysconf(Int32(_SC_CLK_TCK)), 1)
    }()
}
