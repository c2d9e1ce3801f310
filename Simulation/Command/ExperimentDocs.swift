import RedlockCommandSupport
import RedlockSimulation

/// The pages of experiments in a folder, and their pictures.
struct ExperimentDocs {
    private let folder: String
    /// By the name of the file.
    private var pages: [String: ExperimentPage] = [:]

    /// Reads the pages, which must have a place for each of the experiments.
    init(in folder: String, for experiments: [Experiment]) throws {
        self.folder = folder
        for experiment in experiments {
            let path = "\(folder)/\(experiment.page)"
            let text = String(decoding: try File.read(path), as: UTF8.self)
            do {
                pages[experiment.page] = try ExperimentPage(text)
            } catch {
                throw UsageError("\(path): \(error)")
            }
            guard pages[experiment.page]?.names.contains(experiment.name) == true else {
                throw UsageError(
                    "\(path) has no place for \(experiment.name): the lines \(ExperimentPage.marks(experiment.name))")
            }
        }
        try File.makeFolder("\(folder)/experiments")
    }

    mutating func write(_ results: [ExperimentResult]) throws {
        for result in results {
            try File.write(result.svg, to: "\(folder)/experiments/\(result.experiment.name).svg")
            pages[result.experiment.page]?.replace(result)
        }
        for (name, page) in pages { try File.write(page.text, to: "\(folder)/\(name)") }
    }
}
