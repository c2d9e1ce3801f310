import RedlockHost
import RedlockJSON
import RedlockPlatform
import Testing

@testable import RedlockSimulation

@Suite("Old failures")
struct RegressionTests {
    /// The folder beside this package's tests, wherever it was checked out.
    private static let folder: String = {
        let parts = #filePath.split(separator: "/").dropLast(3)
        return "/" + parts.joined(separator: "/") + "/Simulation/Regressions"
    }()

    /// These runs break an assumption of the guarantee, and the checker must say so. All others must hold.
    private static let outsideGuarantee = [
        "clock-strobe-between-looks",
        "clock-strobe-of-an-extended-lease", "machine-stopped-wall-clock-late",
        "model-bad-number-on-a-node-that-is-down", "model-machine-stopped-and-node-read-late",
        "model-machine-stopped-past-its-excuse",
    ].map { $0 + ".json" }

    private static func files() -> [String] {
        (Folder.names(in: folder) ?? []).filter { $0.hasSuffix(".json") }
    }

    /// Slow in a debug build: a run for each file.
    @Test("stay fixed")
    func replay() throws {
        let files = Self.files()
        #expect(!files.isEmpty)
        for name in files {
            let schedule = try FaultSchedule(
                json: JSON(parsing: try #require(Folder.text(of: Self.folder + "/" + name))))
            var simulation = Simulation(schedule)
            #expect(
                simulation.run().verdict == (Self.outsideGuarantee.contains(name) ? .inconclusive : .held), "\(name)")
        }
    }

}
