import RedlockPlatform
import RedlockText

/// The locks held by outer `redlock run` processes (ancestors of this process), as listed in the environment variable
/// REDLOCK_HELD. Waiting for one of these locks is a deadlock, because it is released only after this process exits.
struct HeldLocks: Sendable {
    /// An outer `redlock run` process that holds a lock.
    struct Holder: Sendable {
        let process: pid_t

        var hint: String {
            "deadlock: the outer `redlock run`, process \(process), holds this lock until this command ends"
        }
    }

    private static let name = "REDLOCK_HELD"

    /// One entry per held key, outermost first, in the form `PID KEY NODE,NODE`. The fields contain no spaces. In the
    /// environment variable, semicolons separate the entries.
    private let entries: [Substring]

    static let inherited = HeldLocks(environmentVariable(name) ?? "")

    init(_ text: String) {
        entries = text.split(separator: ";")
    }

    /// The nesting depth: the number of outer `redlock run` processes.
    var depth: Int { Set(entries.map { $0.prefix { $0 != " " } }).count }

    func hasHolder(_ process: pid_t) -> Bool { entries.contains { $0.hasPrefix("\(process) ") } }

    /// The environment variable for the child process, as `NAME=value`.
    var variable: [UInt8] { [UInt8]("\(Self.name)=\(entries.joined(separator: ";"))".utf8) }

    func adding(_ keys: [[UInt8]], on nodes: [String], by process: pid_t = getpid()) -> HeldLocks {
        let nodes = nodes.map { Self.escaped([UInt8]($0.utf8)) }.joined(separator: ",")
        let added = keys.map { "\(process) \(Self.escaped($0)) \(nodes)"[...] }
        return HeldLocks((entries + added).joined(separator: ";"))
    }

    /// The innermost `redlock run` that is still running and holds one of these keys on at least one of these nodes.
    func holder(of keys: [[UInt8]], on nodes: [String]) -> Holder? {
        let keys = Set(keys.map(Self.escaped))
        let nodes = Set(nodes.map { Self.escaped([UInt8]($0.utf8)) })
        for entry in entries.reversed() {
            let parts = entry.split(separator: " ")
            guard parts.count == 3, let process = pid_t(parts[0]), process > 0, keys.contains(String(parts[1])),
                parts[2].split(separator: ",").contains(where: { nodes.contains(String($0)) }),
                kill(process, 0) == 0 || errno == EPERM
            else { continue }
            return Holder(process: process)
        }
        return nil
    }

    /// Percent-encodes all bytes except ASCII letters, digits and `-._:/[]`.
    private static func escaped(_ bytes: [UInt8]) -> String {
        let plain = Set("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._:/[]".utf8)
        return bytes.reduce(into: "") { text, byte in
            if plain.contains(byte) {
                text.unicodeScalars.append(Unicode.Scalar(byte))
            } else {
                text += "%" + byte.hexDigits
            }
        }
    }
}
