import RedlockTestSupport
import Testing

@testable import RedlockSimulation

@Suite("Plots", .throttled(.computation))
struct PlotTests {
    private static let plot = Plot(
        title: "pause, s", limit: .infinity,
        horizontal: Plot.Axis(name: "ttl < 1 s & more", labels: ["1 s", "2 s", "3 s"]),
        series: Plot.Axis(name: "lock", labels: ["plain", "a > b"], defaults: ["plain"]),
        values: [Estimate(value: 0, interval: 0...1), nil, Estimate(value: 12, interval: 10...15), nil, nil, nil])

    @Test("are well-formed SVG")
    func wellFormed() throws {
        let names = try Self.elements(of: Self.plot.svg)
        #expect(names.first == "svg")
        // A bar and a mark for each value, and a mark in the legend.
        #expect(names.count { $0 == "circle" } == 3)
        #expect(names.count { $0 == "polyline" } == 4)
    }

    @Test("form a grid of two columns in one file")
    func grid() throws {
        let svg = Plot.grid(of: [Self.plot, Self.plot, Self.plot], title: "three")
        #expect(try Self.elements(of: svg).count { $0 == "circle" } == 9)
        #expect(svg.matches(of: /translate\((.*)\)/).map(\.1) == ["0 0", "506 0", "0 398"])
        #expect(svg.contains(#"viewBox="0 0 1012 796""#))
    }

    @Test("name the measure, its unit and the axis")
    func labels() {
        for text in ["Pause, s", "ttl &lt; 1 s &amp; more", "2 s", "lock = plain (default)", "lock = a &gt; b"] {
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
