import RedlockPlatform
import RedlockSimulation
import RedlockTestSupport
import Testing

// The files of Simulation/Scenarios and Simulation/Regressions, by their names.

extension Scenario {
    private static let root = repositoryRoot + "/Simulation"

    private static func files(in folder: String) -> [(name: String, path: String)] {
        (Files.names(in: folder) ?? []).flatMap {
            $0.hasSuffix(".sim") ? [(String($0.dropLast(4)), "\(folder)/\($0)")] : files(in: "\(folder)/\($0)")
        }
    }

    static let names = files(in: root + "/Scenarios").map(\.name)
    static let regressions = files(in: root + "/Regressions").map(\.path)

    static func path(of name: String) -> String {
        files(in: root + "/Scenarios").first { $0.name == name }?.path ?? name
    }

    /// - Parameter name: Of a scenario, or a path.
    init(named name: String) throws {
        try self.init(name, description: RunDescription(text: #require(Files.text(of: Self.path(of: name)))))
    }

    /// How an outcome differs from the expected one; empty if it does not.
    func check(_ outcome: Outcome) -> [String] { description.expectations.differences(in: outcome) }
}
