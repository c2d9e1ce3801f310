package import RedlockCore
internal import RedlockText

extension Announcement {
    /// The announced text; nil if another program has written something else than Base64.
    package var text: String? { Base64.decode(encodedText).map { String(decoding: $0, as: UTF8.self) } }
}
