#if canImport(FoundationEssentials)
internal import FoundationEssentials
#else
internal import Foundation
#endif

package enum Base64 {
    package static func encode(_ bytes: some Sequence<UInt8>) -> String { Data(bytes).base64EncodedString() }

    /// Returns nil if the text is not Base64.
    package static func decode(_ text: String) -> [UInt8]? { Data(base64Encoded: text).map(Array.init) }
}

/// Formats a time in UTC as in RFC 3339, such as `2026-02-03T04:05:06Z`.
package func utcText(secondsSince1970 seconds: Int64) -> String {
    Date(timeIntervalSince1970: Double(seconds)).ISO8601Format()
}

/// Parses a time as in RFC 3339, in whole seconds, which may be left out. Returns nil for any other text.
package func secondsSince1970(iso8601 text: String) -> Int64? {
    let full = text.dropFirst(16).hasPrefix(":") ? text : text.prefix(16) + ":00" + text.dropFirst(16)
    let (local, zone) = (full.prefix(19) + "Z", full.dropFirst(19))
    // The parser ignores text at the end, and takes 30 February for a day in March.
    guard zone == "Z" || zone.count == 6 && zone.last?.isNumber == true,
        (try? Date(String(local), strategy: .iso8601))?.ISO8601Format() == String(local)
    else { return nil }
    return (try? Date(full, strategy: .iso8601)).map { Int64($0.timeIntervalSince1970) }
}
