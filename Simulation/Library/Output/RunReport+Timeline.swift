internal import RedlockJSON

// Renders a run as a web page. This file converts the trace into time spans, and the JavaScript in TimelineScript.swift
// draws the spans.

extension RunReport {
    /// Something that lasts for a time on one lane; an event has no length.
    struct Span {
        /// Decides how it is drawn.
        let kind: String
        /// `node 2`, `client 1`, `resource` or `faults`.
        let lane: String
        let from: Int64
        var to: Int64
        var text: String
        /// The client whose colour it has, and its lock.
        var client: Int?
        var resource: Int?
        /// The short text that is drawn, if it differs from the tooltip.
        var label: String?
    }

    /// The most leases, keys and events on a page.
    static let spanLimit = 20_000

    package var html: String {
        html(
            title: headline,
            summary: """
                <table>\(table.map { "<tr>\(Markup.elements("td", texts: $0))</tr>" }.joined())</table>
                \(Markup.elements("p", texts: incidents + [verdict]))
                """)
    }

    /// The timeline shows one lock at a time, and opens on the lock to which the worst has happened.
    ///
    /// - Parameters:
    ///   - summary: The HTML above the timeline.
    ///   - violations: Moments to mark, each with its lock and its label.
    package func html(title: String, summary: String, marking violations: [TraceRecord] = []) -> String {
        let spans = traceSpans
        let marks = violations.map {
            Span(kind: "violation", lane: "faults", from: $0.at, to: $0.at, text: $0.text, resource: $0.resource)
        }
        let focus = outcome.focus(in: schedule)
        let nearest = spans.sorted { max($0.from - focus, focus - $0.to) < max($1.from - focus, focus - $1.to) }
            .prefix(Self.spanLimit)
        let note =
            isTraceCut || spans.count > Self.spanLimit
            ? "<b>This run is long, so leases and keys are drawn only around \(Format.seconds(focus)).</b>" : ""
        let drawn = (marks + faultSpans + nearest).sorted { $0.from < $1.from }
        let worst = ["violation", "overlap", "stale-write", "fenced-write", "loss", "failure", "lease"]
            .compactMap { kind in drawn.first { $0.kind == kind }?.resource }
        let data = JSON.record([
            "first_lock": JSON(worst.first ?? 0),
            "end": .number(outcome.duration / 1_000),
            "first_view_end": .number(endOfAction(in: drawn) / 1_000),
            "locks": .array((0..<schedule.options.resources).map { .string("lock \(Format.letter($0))") }),
            "lanes": .array(
                (0..<schedule.options.clients).map { .string("\(client: $0)") }
                    + (spans.contains { $0.lane == "resource" } ? ["resource"] : [])
                    + (0..<schedule.options.nodes).map { .string("\(node: $0)") }),
            "spans": .array(drawn.map(\.json)),
        ])
        return Markup.page(
            title: title,
            body: """
                \(summary)
                <h2>Timeline</h2>
                <p class="help">A client's bar is its lease, and a node's bar is the key of the client with the same colour.
                \(schedule.options.fencedClients > 0 ? "Tokens are numbered from 1 here; the real ones are timestamps." : "")
                Hover for details, and drag to zoom. \(note)</p>
                <p><button id="in">Zoom in</button> <button id="out">Zoom out</button> <button id="earlier">Earlier</button>
                <button id="later">Later</button>
                <label id="locks">Showing <select id="lock"></select> of \(schedule.options.resources) locks</label></p>
                <div id="timeline" role="img" aria-label="the timeline; the list below has the same events"></div>
                <p id="legend" class="help"></p>
                <details><summary>The events in view, as a list</summary><table id="events"></table></details>
                <h2>The run</h2>
                \(Markup.elements("p", texts: Explanation.setup(of: schedule)))
                <pre>\(Markup.escaped(command))</pre>
                <style>\(TimelineScript.style)</style>
                <script type="application/json" id="data">\(data.text.replacing("<", with: "\\u003c"))</script>
                <script>\(TimelineScript.source)</script>
                """)
    }

    /// Where the first view ends: soon after the last event, so that an idle end of the run takes no room.
    private func endOfAction(in spans: [Span]) -> Int64 {
        let last = spans.map { $0.lane == "resource" ? $0.from : min($0.to, outcome.duration) }.reduce(0, max)
        return last > 0 ? min(last + last / 8, outcome.duration) : outcome.duration
    }

    /// A label for each fault, a shade on each lane that it affects, the skipped steps and the overlaps.
    private var faultSpans: [Span] {
        let faults = schedule.faults.flatMap { fault in
            let lanes = fault.nodes.map { "\(node: $0)" } + fault.clients.map { "\(client: $0)" }
            let label =
                fault.kind.pausesClient || fault.kind == .pauseNode ? "paused" : fault.kind.stopsNode ? "down" : ""
            return [Span(kind: "fault", lane: "faults", from: fault.at, to: fault.end, text: fault.sentence)]
                + lanes.map {
                    Span(kind: "shade", lane: $0, from: fault.at, to: fault.end, text: fault.sentence, label: label)
                }
        }
        let skipped = outcome.skippedSteps.map {
            Span(kind: $0.kind.rawValue, lane: "\(client: $0.client)", from: $0.at, to: $0.at, text: $0.text)
        }
        return faults + skipped
            + zip(outcome.measurements.overlaps, outcome.measurements.overlapResources).map {
                Span(
                    kind: "overlap", lane: "faults", from: $0.lowerBound, to: $0.upperBound, text: "two holders",
                    resource: $1)
            }
    }

    var traceSpans: [Span] {
        let tokens = tokenNames
        let events = trace.filter { [.loss, .failure].contains($0.kind) }.map {
            Span(
                kind: $0.kind.rawValue, lane: "\(client: $0.client)", from: $0.at, to: $0.at, text: $0.text,
                resource: $0.resource)
        }
        let owners = Dictionary(trace.filter { $0.kind == .attempt }.map { ($0.attempt, $0.client) }) { first, _ in
            first
        }
        let keys = Self.spans(of: trace.filter { $0.kind == .key }, by: { [$0.node, $0.resource] }) { record in
            owners[record.attempt].map { client in
                Span(
                    kind: "key", lane: "\(node: record.node)", from: record.at, to: record.value,
                    text: "key of \(client: client)", client: client, resource: record.resource)
            }
        }
        let leases = Self.spans(of: trace.filter { [.hold, .holdEnd].contains($0.kind) }, by: { [$0.worker] }) {
            record in
            guard record.kind == .hold else { return nil }
            let token = tokens[record.fencingToken]
            return Span(
                kind: "lease", lane: "\(client: record.client)", from: record.at, to: record.value,
                text: "holds lock \(Format.letter(record.resource))" + (token.map { " with \($0)" } ?? ""),
                client: record.client, resource: record.resource, label: token.map { "holds \($0)" })
        }
        let quarantines = Self.spans(of: trace.filter { $0.kind == .quarantine }, by: { [$0.node] }) {
            Span(
                kind: "quarantine", lane: "\(node: $0.node)", from: $0.at, to: $0.value, text: "quarantine: \($0.text)")
        }
        return keys + leases + quarantines + events + writeSpans(tokens: tokens)
    }

    /// Real tokens have 16 digits, and only their order matters.
    private var tokenNames: [Int64?: String] {
        let tokens = Set(trace.compactMap(\.fencingToken)).sorted()
        return Dictionary(uniqueKeysWithValues: zip(tokens, 1...).map { ($0, "token \($1)") })
    }

    /// The state of the resource, and an arrow for each write. Unless a script says when to write, holders write all
    /// the time, so only the stale and the refused writes get an arrow.
    private func writeSpans(tokens: [Int64?: String]) -> [Span] {
        let accepted = trace.filter { $0.kind == .write }
        let states = Self.spans(of: accepted, by: { [$0.resource] }) { write in
            let text = tokens[write.fencingToken].map { "has seen \($0)" } ?? "data of \(client: write.client)"
            return Span(
                kind: "data", lane: "resource", from: write.at, to: outcome.duration, text: text, client: write.client,
                resource: write.resource)
        }
        let late = trace.filter { [.staleWrite, .fencedWrite].contains($0.kind) }
        let timely = accepted.filter { write in schedule.options.scripted && !late.contains { $0.at == write.at } }
        return states
            + (late + timely).map { write in
                let result = [.staleWrite: "stale, accepted", .fencedWrite: "refused"][write.kind, default: "accepted"]
                return Span(
                    kind: write.kind.rawValue, lane: "\(client: write.client)", from: write.at, to: write.at,
                    text: write.text, resource: write.resource,
                    label: "\(tokens[write.fencingToken, default: "write"]): \(result)")
            }
    }

    /// Each record says what is true of its subject from now on, until the end of its span. It cuts the subject's last
    /// span short, or continues it if both say the same.
    private static func spans(
        of records: [TraceRecord], by subject: (TraceRecord) -> [Int], span: (TraceRecord) -> Span?
    ) -> [Span] {
        var spans: [Span] = []
        var latest: [[Int]: Int] = [:]
        for record in records {
            let next = span(record)
            if let index = latest[subject(record)], spans[index].to > record.at {
                spans[index].to = record.at
                if let next, next.text == spans[index].text {
                    spans[index].to = next.to
                    continue
                }
            }
            guard let next else { continue }
            latest[subject(record)] = spans.count
            spans.append(next)
        }
        return spans
    }
}

extension RunReport.Span {
    /// With times in microseconds. A tooltip cannot show code, so backticks become quotes.
    fileprivate var json: JSON {
        .record([
            "kind": .string(kind), "lane": .string(lane), "from": .number(from / 1_000), "to": .number(to / 1_000),
            "text": .string(text.replacing("`", with: "'")), "client": client.map { JSON($0) },
            "lock": resource.map { JSON($0) }, "label": label.map(JSON.string),
        ])
    }
}
