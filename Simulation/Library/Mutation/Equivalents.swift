/// Mutations that no test can notice, because they change nothing that the library promises.
///
/// In the file, each name has a line, and an indented sentence below it says why. Several names may share one sentence.
package struct Equivalents: Sendable {
    package static let path = "Simulation/equivalent-mutations.txt"

    /// The reason for each name.
    package private(set) var reasons: [String: String] = [:]

    package init(_ text: String) {
        var names: [String] = []
        for line in text.split(separator: "\n") where !line.hasPrefix("#") {
            guard line.hasPrefix(" ") else {
                names.append(String(line))
                continue
            }
            for name in names { reasons[name] = String(line.drop { $0 == " " }) }
            names = []
        }
    }
}
