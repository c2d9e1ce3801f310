internal import RedlockCore
import RedlockPlatform
package import RedlockRedis

/// The value that a node has under the key of a fencing counter.
package enum StoredCounter: Hashable, Sendable {
    case missing
    case number(Int64)
    /// The value is not a number.
    case malformed(String)
    /// The node refused to read it, for this reason.
    case refused(String)

    package init(_ reply: Reply) {
        switch reply {
        case .null: self = .missing
        case .text(let text):
            let isNumber = !text.isEmpty && text.utf8.allSatisfy { (0x30...0x39).contains($0) }
            if isNumber, let number = Int64(text) {
                self = .number(number)
            } else {
                self = .malformed("'\(text.excerpt(40))'")
            }
        case .error(let text) where text.hasPrefix("WRONGTYPE"): self = .malformed("a value of another type")
        case .error(let text): self = .refused(text)
        default: self = .malformed("a value of another type")
        }
    }
}
