internal import RedlockCore

extension Redlock.Lease {
    /// Surveys the nodes. Unless one has an earlier hold, then renews the lease, which makes its keys last for the
    /// minimum hold. If that fails, the next renewal or the release stores the hold.
    ///
    /// - Throws: `CancellationError` if the task is cancelled, or if its ``WaitScope`` ends during the survey.
    func storeMinimumHold(of request: AcquireRequest) async throws -> HoldSurvey.Verdict {
        let reliance = redlock.configuration.settings.reliance
        guard var survey = HoldSurvey(for: request, ownerID: state.ownerID, reliance: reliance, at: driver.clock.now())
        else { return .begin }
        while true {
            guard let answers = await driver.interruptibleRead(survey.nodeRequest(at: driver.clock.now())) else {
                try WaitScope.check()
                throw CancellationError()
            }
            switch survey.verdict(from: answers, at: driver.clock.now()) {
            case .askAgain: await Sleep(until: driver.clock.now() + HoldSurvey.interval).wait(on: driver)
            case .blocked(let hold): return .blocked(by: hold)
            case .begin:
                _ = try? await extend()
                try Task.checkCancellation()
                return .begin
            }
        }
    }

    /// Records that the work has started, so that the release keeps the minimum hold.
    package func keepMinimumHold(_ kind: LockKind<some Lease>) {
        guard kind.hasMinimumHold else { return }
        state.withLock { $0.hasMinimumHold = true }
        driver.post(.keepMinimumHold(session))
    }
}
