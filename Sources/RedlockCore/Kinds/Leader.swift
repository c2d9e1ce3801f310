// A leader. It is the plain lock, whose holder goes on listening to the channel of its name.
//
// The rule: *a request to step down is passed on to the holder if it names the holder's owner ID.* The lease stays valid and is renewed,
// so the next leader begins only after the release.

extension LockMachine {
    func askToStepDown(_ ownerID: OwnerID, _ batch: inout Batch) {
        if isHeld, request.stepsDown, ownerID == attempt.ownerID { batch.answer(.stepsDown(id)) }
    }
}
