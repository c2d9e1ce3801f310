internal import RedlockCore
internal import RedlockPlatform

// Delivers the engine's answers to the waiting calls and to the leases.

extension Driver {
    func answer(_ answer: CallerAnswer) {
        switch answer {
        case .granted(let session, let grant, let ownerID):
            let state = LeaseState(session, ownerID: ownerID, grant: grant)
            let request = callers.replaceRequest(of: session, by: state)
            if let caller = request?.finish(.success(state)) { answered.append(caller) }
        case .refused(let session, let refusal):
            guard let recipient = callers.remove(session), let request = recipient.request else { return }
            let error = refusal.error(of: recipient.resource, votes: votes(of: refusal))
            if let caller = request.finish(.failure(error)) { answered.append(caller) }
        case .extended(let session, let validUntil, let callers):
            self.callers.lease(of: session)?.recordRenewal(until: validUntil)
            for caller in callers {
                replies.removeExtension(caller)?.caller.answer(.success(validUntil))
            }
        case .notExtended(_, let refusal, let callers):
            for caller in callers {
                guard let call = replies.removeExtension(caller) else { continue }
                let error = refusal.error(of: call.resource, votes: votes(refusal.votes, after: refusal.pause))
                call.caller.answer(.failure(error))
            }
        case .validityReduced(let session, let validUntil):
            callers.lease(of: session)?.recordClockGain(until: validUntil, at: clock.now())
        case .lost(let session, let loss), .foundGone(let session, let loss):
            guard let recipient = callers[session] else { return }
            recipient.lease?.withLock { $0.mayHaveLostKeys = !loss.reason.leavesKeysIntact }
            recipient.lease?.recordLoss(loss.error(of: recipient.resource, votes: votes(loss.votes, after: loss.pause)))
        case .stepsDown(let session):
            guard let recipient = callers[session] else { return }
            recipient.lease?.stepDown(
                RedlockError(.shutDown, Loss.Reason.shutDown.message, resource: recipient.resource))
        case .minimumHoldNotKept(let session):
            report(
                .minimumHoldLost, about: session,
                reason: "too few nodes confirmed the minimum hold, so another client may acquire the lock early")
        case .released(let session):
            forgetLease(of: session)
        case .detached(let session, let isForgotten):
            if isForgotten { forgetLease(of: session) }
            replies.removeDetach(of: session)?.answer(isForgotten)
        case .adminAnswered(let id, let answers):
            replies.removeAdminRequest(id)?.answer(answers)
        case .leadership(let found, let key, let callers):
            let leadership = Redlock.Leadership(found)
            leaders.deliver(leadership, of: key)
            for caller in callers { replies.removeLeaderRead(caller)?.answer(leadership) }
        }
    }

    private func forgetLease(of session: SessionID) {
        if let lease = callers.remove(session)?.lease { answered += lease.recordRelease() }
    }
}
