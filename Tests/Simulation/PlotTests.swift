import RedlockTestSupport
import Testing

@testable import RedlockSimulation

@Suite("Plots", .throttled(.computation))
struct PlotTests {
    private static let plot = Plot(
        title: "pause", unit: "seconds", limit: .infinity,
        horizontal: Plot.Axis(title: "work & wait", labels: ["1s", "2s", "3s"], numbers: [1, 2, 3], unit: "seconds"),
        series: Plot.Axis(title: "lock", labels: ["plain", "a > b"], defaults: ["plain"]),
        values: [Estimate(value: 0, interval: 0...1), nil, Estimate(value: 12, interval: 10...15), nil, nil, nil])

    @Test("are well-formed SVG")
    func wellFormed() throws {
        let names = try Self.elements(of: Self.plot.svg)
        #expect(names.first == "svg")
        // A bar and a mark for each value, and a mark in the legend.
        #expect(names.count { $0 == "circle" } == 3)
        #expect(names.count { $0 == "polyline" } == 4)
    }

    @Test("form a column in one file")
    func column() throws {
        let svg = Plot.column(of: [Self.plot, Self.plot, Self.plot], title: "three")
        #expect(try Self.elements(of: svg).count { $0 == "circle" } == 9)
        #expect(svg.matches(of: /translate\((.*)\)/).map(\.1) == ["0 0", "0 398", "0 796"])
        #expect(svg.contains(#"viewBox="0 0 524 1194""#))
    }

    @Test("name the measure, its unit and the axis")
    func labels() {
        for text in ["Pause", "Seconds", "Work &amp; wait (seconds)", "2", "Lock: plain (default)", "Lock: a &gt; b"] {
            #expect(Self.plot.svg.contains(">\(text)</text>"), "\(text)")
        }
    }

    @Test("are readable on a white and on a black page")
    func bothBackgrounds() {
        #expect(Self.plot.svg.contains("prefers-color-scheme:dark"))
        #expect(Self.plot.svg.contains(#"<rect class="back""#))
    }

    @Test("have a scale that ends above the highest bar")
    func scale() {
        #expect(Self.plot.svg.contains(">20</text>"), "15 % is the highest")
    }

    @Test(
        "place numbers by their value, on a logarithmic scale only if their range is wide",
        arguments: [
            ("ttl=10s,20s,100s", "TTL", "seconds", [5, 15, 95]), ("ttl=1s,10s,100s", "TTL", "seconds", [5, 50, 95]),
            ("delay.by=0ms,1ms,900ms", "size of the delay", "milliseconds", [5, 5, 95]),
            ("rate=10/s,1/s,120/m", "request rate", "per second", [95, 5, 15]),
            ("drift-factor=1%,2%,10%", "drift factor", "percent", [5, 15, 95]),
            ("nodes=1,2,10", "number of nodes", "", [5, 15, 95]), ("quarantine=off,5s", "quarantine", "", [25, 75]),
            ("node=1,5", "node of the delay", "", [25, 75]),
        ])
    func axis(values: String, title: String, unit: String, percentages: [Int]) throws {
        let run = try RunDescription(text: "at 1s delay node 1 by 1ms")
        let axis = try Experiment(run, axes: [Experiment.Axis(values)], seeds: 1).plotAxis(0)
        #expect(axis.title == title && axis.unit == unit)
        #expect(axis.positions.map { Int(($0 * 100).rounded()) } == percentages)
    }

    /// The names of all elements, in order. Checks that elements close in the right order.
    private static func elements(of text: String) throws -> [String] {
        var names: [String] = []
        var open: [Substring] = []
        for part in text.split(separator: "<").drop(while: { $0.allSatisfy(\.isWhitespace) }) {
            let tag = try #require(part.split(separator: ">", omittingEmptySubsequences: false).first)
            #expect(part.contains(">"), "\(part)")
            #expect(tag.count { $0 == "\"" } % 2 == 0, "\(tag)")
            if tag.hasPrefix("/") {
                #expect(open.popLast() == tag.dropFirst(), "\(tag)")
                continue
            }
            let name = try #require(tag.split(whereSeparator: { $0 == " " || $0 == "/" || $0 == "\n" }).first)
            names.append(String(name))
            if !tag.hasSuffix("/") { open.append(name) }
        }
        #expect(open.isEmpty)
        return names
    }
}
