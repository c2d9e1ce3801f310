/// Parses the bytes that a client sends to a node into commands and their arguments.
///
/// In the Redis serialization protocol (RESP), a command is an array of strings. Any other data is skipped.
struct CommandSniffer {
    /// No command of the library is longer than this.
    static let maximumBytes = 1 << 16

    private var bytes: [UInt8] = []
    private var isLost = false

    /// Adds bytes, and calls `found` with each complete command.
    mutating func feed(_ more: [UInt8], _ found: ([[UInt8]]) -> Void) {
        guard !isLost else { return }
        bytes += more
        var start = 0
        while let (words, end) = command(from: start) {
            WireOwnerID.commands(in: words).forEach(found)
            start = end
        }
        bytes.removeFirst(start)
        if bytes.count > Self.maximumBytes { isLost = true }
    }

    private func command(from start: Int) -> (words: [[UInt8]], end: Int)? {
        guard let (count, first) = number(after: UInt8(ascii: "*"), from: start), (0...160).contains(count) else {
            return nil
        }
        var position = first
        var words: [[UInt8]] = []
        for _ in 0..<count {
            guard let (length, begin) = number(after: UInt8(ascii: "$"), from: position), length >= 0,
                begin + length + 2 <= bytes.count
            else { return nil }
            words.append(Array(bytes[begin..<begin + length]))
            position = begin + length + 2
        }
        return (words, position)
    }

    private func number(after mark: UInt8, from start: Int) -> (value: Int, next: Int)? {
        guard start < bytes.count, bytes[start] == mark else { return nil }
        var value = 0
        var position = start + 1
        while position < bytes.count, bytes[position] != UInt8(ascii: "\r") {
            guard (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(bytes[position]), value < Self.maximumBytes else {
                return nil
            }
            value = value * 10 + Int(bytes[position] - UInt8(ascii: "0"))
            position += 1
        }
        return position + 1 < bytes.count ? (value, position + 2) : nil
    }
}

/// Finds the owner ID of an attempt in a command on the wire.
enum WireOwnerID {
    /// The library's owner IDs are 20 bytes in hexadecimal digits.
    static let length = 40

    /// Whether the word is an owner ID, or the value of a key: an owner ID, a space and a label.
    static func isOwnerID(_ word: [UInt8]) -> Bool {
        word.count >= length && (word.count == length || word[length] == 0x20)
            && word.prefix(length).allSatisfy {
                (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) || (0x61...0x66).contains($0)
            }
    }

    /// Splits a script for many keys, which has all owner IDs in one word, into a command for each key.
    static func commands(in words: [[UInt8]]) -> [[[UInt8]]] {
        guard words.count > 4, let count = Int(String(decoding: words[2], as: UTF8.self)),
            (2..<words.count - 3).contains(count), case let ownerIDs = words[3 + count],
            case let names = ownerIDs.count / length,
            names >= 2, [names, 2 * names].contains(count), !ownerIDs.contains(0x20)
        else { return [words] }
        let argument = words[(4 + count)...].prefix(1).filter { !$0.isEmpty }
        return (0..<names).map {
            [words[0], words[3 + $0], Array(ownerIDs[($0 * length)...].prefix(length))] + argument
        }
    }

    struct Match: Hashable, Sendable {
        let ownerID: String
        let resource: Int
        /// Whether the command only releases: nothing follows the owner ID, or only `quietly`. A release may be
        /// the first command seen of an attempt, if a connection died with all earlier ones.
        let isRelease: Bool
    }

    /// Returns the owner ID and the resource of a command. A script's digest looks like an owner ID, but stands before
    /// the resource, so it is skipped.
    static func find(in words: [[UInt8]], resources: [[UInt8]: Int]) -> Match? {
        // The values of other libraries have any form, and their keys may have a prefix.
        if words.count > 3, String(decoding: words[0], as: UTF8.self).uppercased() == "SET" {
            guard let resource = LiveKeys.resource(in: words[1]), resource < resources.count
            else { return nil }
            return Match(
                ownerID: String(decoding: words[2].prefix(length), as: UTF8.self), resource: resource, isRelease: false)
        }
        guard let position = words.firstIndex(where: { resources[$0] != nil }),
            let resource = resources[words[position]], let index = words[(position + 1)...].firstIndex(where: isOwnerID)
        else { return nil }
        return Match(
            ownerID: String(decoding: words[index].prefix(length), as: UTF8.self), resource: resource,
            isRelease: index == words.count - 1 || words.last == [UInt8]("quietly".utf8))
    }
}
