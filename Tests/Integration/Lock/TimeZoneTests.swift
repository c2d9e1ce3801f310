import RedlockTestSupport
import Testing

@testable import Redlock
@testable import RedlockIntegrationSupport

@Suite("Time zones", .throttled(.servers))
struct TimeZoneTests {
    /// The files have a table until 2037 at most, and a rule after that.
    @Test(
        "A zone has the offsets that libc has, before and after each change of a year",
        arguments: [
            "Europe/Berlin", "Europe/Dublin", "America/Santiago", "America/Nuuk", "Australia/Lord_Howe",
            "Africa/Casablanca", "Asia/Kathmandu",
        ],
        [1_798_761_600, 2_208_988_800] as [Int64])
    func offsets(name: String, start: Int64) async throws {
        let end = start + 366 * 86_400
        let script = "seq \(start) 1800 \(end) | sed s/^/@/ | TZ=\(name) date -f - '+%z %s' | uniq -w 5"
        let changes = try await Programs.run(["sh", "-c", script]).lines.map { line in
            let numbers = line.split(separator: " ").compactMap { Int64($0) }
            return (time: numbers[1], offset: numbers[0] / 100 * 3_600 + numbers[0] % 100 * 60)
        }
        let zone = try TimeZoneRules(named: name)
        #expect(!changes.isEmpty)
        for (change, next) in zip(changes, changes.dropFirst().map(\.time) + [end]) {
            #expect([change.time, next - 1].map(zone.offset) == [change.offset, change.offset], "from \(change.time)")
        }
    }
}
