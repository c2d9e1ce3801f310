import RedlockCore

// Workers whose request has a minimum hold. This file drives the library's `HoldSurvey`.

extension Clients {
    /// Takes the next step of the survey that precedes the work. Returns true if the work may begin.
    mutating func surveyHolds(_ worker: Int, network: inout Network, timeline: inout Timeline) -> Bool {
        guard let survey = workers[worker].survey, !workers[worker].isLost else { return true }
        switch workers[worker].surveyVerdict {
        case .begin: return true
        case .blocked: release(worker, network: &network, timeline: &timeline)
        case .askAgain, nil:
            let id = nextAdminRequest()
            workers[worker].surveyRead = id
            let client = workers[worker].client
            let read = survey.nodeRequest(at: clientTime(client, at: timeline.now))
            feed(.adminRequest(id, read), to: client, network: &network, timeline: &timeline)
        }
        return false
    }

    /// Prepares the survey of a worker that has been granted its lock.
    mutating func beginSurvey(_ worker: Int, as ownerID: OwnerID, at now: Int64) {
        let client = workers[worker].client
        workers[worker].surveyRead = nil
        workers[worker].surveyVerdict = nil
        workers[worker].survey = workers[worker].request.flatMap {
            HoldSurvey(
                for: $0, ownerID: ownerID, reliance: Nanoseconds(options.reliance(of: client)),
                at: clientTime(client, at: now))
        }
    }

    mutating func receive(
        surveyAnswers answers: [AdminRequest.Answers], to id: AdminRequestID, timeline: inout Timeline
    ) {
        guard let worker = workers.firstIndex(where: { $0.surveyRead == id && $0.phase == .held }) else { return }
        let now = clientTime(workers[worker].client, at: timeline.now)
        let verdict = workers[worker].survey?.verdict(from: answers, at: now)
        workers[worker].surveyVerdict = verdict
        plan(worker, in: verdict == .askAgain ? HoldSurvey.interval.count : 1, timeline: &timeline)
    }
}
