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

    private static func files() -> [String] {
        (Folder.names(in: folder) ?? []).filter { $0.hasSuffix(".json") }
    }

    /// Slow in a debug build: a run for each file.
    @Test("stay fixed")
    func replay() throws {
        let files = Self.files()
        #expect(!files.isEmpty)
        for name in files {
            let schedule = try Schedule(json: JSON(parsing: try #require(Folder.text(of: Self.folder + "/" + name))))
            var simulation = Simulation(schedule)
            #expect(simulation.run().verdict != .violated, "\(name)")
        }
    }

}
