extension FaultSchedule.Step.Action {
    /// Returns the message that a client skipped this script step, with the reason.
    package func skipMessage(isClientDown: Bool = false) -> String {
        let reason =
            switch self {
            case _ where isClientDown: "its process was down"
            case .acquire: "its last request or lease had not ended"
            case .cancel: "it was not waiting"
            case .extend, .release, .write: "it had no lock"
            }
        return "skipped the step `\(verb)`, because \(reason)"
    }
}
