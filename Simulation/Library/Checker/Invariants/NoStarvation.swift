import RedlockCore

/// Checks that the callers in one process are served in order, and that new readers do not overtake a writer that has
/// waited for a long time.
struct NoStarvation: Monitor {
    func observe(_ event: MonitorEvent, in run: RunState, findings: inout Findings) {
        guard case .after(.granted(let index, let resource, _, _, _, _)) = event, let lease = run.lease(of: index)
        else { return }
        // Readers may overtake a writer for this long. Before the writer has reached all nodes, it may wait for earlier
        // requests in its process, and for one fallback delay.
        let bound = 3 * run.options.fallbackDelay + 2 * run.options.livenessBound
        for other in run.callers where other.resource == resource {
            if other.client == lease.client, other.phase == .releasing { findings.marks.insert(.handedOver) }
            guard other.phase == .waiting else { continue }
            // Order applies only to callers that exclude each other. Callers that can share the lock, or that request
            // different sets of resources, do not wait for each other. Nor does an adoption wait for its own lock.
            if other.client == lease.client, lease.request.names == 0, run.options.use(of: resource) != .handed,
                !Want(other.request.mode).canShare(with: Want(lease.request.mode))
            {
                findings.expect(
                    other.ticket > run.callers[index].ticket, .order,
                    else:
                        "\(lease.holder) was granted \(lease.lock) ahead of an earlier task that is still waiting"
                )
            }
            guard lease.request.mode == .shared, other.request.mode == .exclusive, run.options.lyingQueues == 0,
                run.anyFault.isQuiet(since: other.askedAt), run.clockRatesAgree
            else { continue }
            findings.expect(
                lease.start - other.askedAt <= bound, .passing,
                else:
                    "\(lease.holder) was granted \(lease.lock) as a reader, although \(client: other.client) had waited to "
                    + "write for \(Format.length(lease.start - other.askedAt))")
        }
    }
}
