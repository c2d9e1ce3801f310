/// Parses and formats one type of value in a run description.
struct Notation<Value>: Sendable {
    let read: @Sendable (SettingValue) throws -> Value
    let write: @Sendable (Value) -> String

    /// Several values, or `none`.
    func list(separatedBy separator: String = ",") -> Notation<[Value]> {
        Notation<[Value]>(
            read: { $0.text == "none" ? [] : try $0.parts(separatedBy: separator).map(read) },
            write: { $0.isEmpty ? "none" : $0.map(write).joined(separator: separator) })
    }

    /// A value, or `-`.
    var optional: Notation<Value?> {
        Notation<Value?>(read: { $0.text == "-" ? nil : try read($0) }, write: { $0.map(write) ?? "-" })
    }
}

extension Notation<Int64> {
    static func time(atLeast least: Int64 = 0, atMost most: Int64 = Load.forever, or words: [String: Int64] = [:])
        -> Self
    {
        Self(
            read: { try $0.time(atLeast: least, atMost: most, or: words) },
            write: { time in words.first { $0.value == time }?.key ?? Format.argument(time) })
    }

    /// A percentage of `whole`, which is a power of ten.
    static func percentage(in range: ClosedRange<Double> = 0...100, of whole: Int64 = 1_000) -> Self {
        Self(
            read: { try $0.percentage(in: range, of: Double(whole)) },
            write: { share in
                let percent = whole / 100
                let decimals = String(percent + abs(share) % percent).dropFirst().reversed().drop { $0 == "0" }
                let fraction = decimals.isEmpty ? "" : "." + String(decimals.reversed())
                return "\(share < 0 ? "-" : "")\(abs(share) / percent)\(fraction)%"
            })
    }

    static var duration: Self { time(or: ["forever": Load.forever]) }
    static var clockRate: Self { percentage(in: -99...900, of: 1_000_000_000) }
    static var driftFactor: Self { percentage(in: 0...50, of: 1_000_000) }
}

extension Notation<Int> {
    static func number(in range: ClosedRange<Int>) -> Self {
        Self(read: { try $0.integer(in: range) }, write: { String($0) })
    }
}

extension Notation<[Int]> {
    /// Nodes or clients. People count them from 1.
    static func indices(count: Int = 15) -> Self {
        Self(read: { try $0.indices(count: count) }, write: { $0.map { String($0 + 1) }.joined(separator: ",") })
    }
}

extension Notation<Bool> {
    static var onOff: Self { Self(read: { try $0.isOn() }, write: { $0 ? "on" : "off" }) }
}

extension Notation where Value: CaseIterable & RawRepresentable<String> & Sendable {
    static var word: Self { Self(read: { try $0.choice() }, write: { $0.rawValue }) }
}

extension Notation<Int?> {
    static var quorum: Self {
        Self(
            read: { $0.text == "majority" ? nil : try $0.integer(in: 1...15) },
            write: { $0.map(String.init) ?? "majority" })
    }
}

extension Notation<ClosedRange<Int64>> {
    /// `10ms..2s`, or a single time.
    static var timeRange: Self {
        Self(
            read: { try $0.timeRange() },
            write: { Set([$0.lowerBound, $0.upperBound]).sorted().map(Format.argument).joined(separator: "..") })
    }
}
