import RedlockAdmin
import RedlockCore

extension NodeFindings {
    /// Reports a server on which clients without a password can acquire and delete locks.
    static func access(_ server: ServerReport, host: String?) -> [Finding] {
        let risk = "Any client that reaches its port can take and delete locks."
        switch server.access {
        case .withPassword, nil: return []
        case .withoutPassword:
            return [
                Finding(
                    .warning, code: .passwordNotNeeded, seen: "the server accepts clients without a password",
                    risk: "The password in the URL protects nothing. " + risk,
                    change:
                        "Disable the default user (`user default off`), or set a password for that user (`requirepass`)."
                )
            ]
        case .noPassword:
            // Skip servers on this machine: they are often experiments, and the doctor cannot tell whether other
            // machines can connect to them.
            guard host != NodeReport.thisMachine else { return [] }
            return [
                Finding(
                    .note, code: .noPassword, seen: "the server requires no password", risk: risk,
                    change:
                        "Create a user for Redlock, and disable the default user (docs/operations/checklist.md#access)."
                )
            ]
        }
    }
}
