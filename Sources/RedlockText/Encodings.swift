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

/// Parses a time as in RFC 3339, whose seconds may be left out. Returns nil for any other text.
package func secondsSince1970(iso8601 text: String) -> Int64? {
    let (minutes, rest) = (text.prefix(16), text.dropFirst(16))
    let date = try? Date(minutes + (rest.hasPrefix(":") ? "" : ":00") + rest, strategy: .iso8601)
    return date.map { Int64($0.timeIntervalSince1970) }
}
