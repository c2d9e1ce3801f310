internal import Dispatch
internal import RedlockCore
internal import RedlockIO
internal import RedlockPlatform

/// The driver connects the engine (the locking logic, which does no I/O) to real sockets and clocks. It passes calls,
/// replies and timers to the engine, and carries out the actions that the engine returns, called directives.
///
/// The driver makes no locking decisions. Other threads only post messages, and everything else runs on the event
/// loop's thread. This is why the class is safely `Sendable`. After the loop has stopped, the posting threads handle
/// the messages themselves, one thread at a time.
final class Driver: @unchecked Sendable {
    let clock: MonotonicClock
    var time: any TimeSource { loop.time }
    let loop: EventLoop
    let observers: Observers
    /// The number of calls of `lead` that have not returned.
    let candidates = Locked(0)
    let isShuttingDown = Locked(false)
    private let inbox: Locked<Inbox>
    /// The node names, as shown in errors and events.
    let nodes: [String]
    /// The ``ServerInfo/timeoutAdvice`` from the last handshake, by node index.
    private(set) var timeoutAdvice: [Int: String] = [:]
    private let transport: any Transport
    private var engine: Engine
    private var wallClock: WallClockBesideBoot
    private let random = BufferedRandom()
    /// The inputs that the engine has not handled yet, in order.
    private var inputs: [Input] = []
    /// The messages taken from the inbox. Empty except while the driver is handling them.
    private var messages: [Message] = []
    /// The directives that the engine has returned. Empty except while the driver is carrying them out.
    private var directives: [Directive] = []
    /// The time at which the engine first ran after the last socket flush; nil if it has not run yet. If the next flush
    /// is late (`Timing.lateWrite`), the delay does not count against the nodes.
    private var unwrittenSince: Instant?
    var callers = Callers()
    var replies = PendingReplies()
    var leaders = FollowedLeaders()
    /// The callers whose acquire or release has finished in the current batch of inputs. All are resumed together at
    /// the end of the batch.
    var answered: [Suspension] = []
    /// Counts the votes in flight, so that the shutdown can wait for all of them. Quorum decisions do not wait for this
    /// group.
    ///
    /// A broadcast calls `enter()` once for each node that its command is sent to or queued for. `leave()` is called
    /// when that node replies, fails or times out.
    private let votesInFlight = DispatchGroup()
    private var awaitsVotes = false
    /// Whether the engine has reported events in this loop iteration. Their readers are woken at its end.
    private var hasNewEvents = false
    /// After the loop has stopped, a thread must hold this mutex to handle messages.
    private let afterClose = Locked(())
    private var isStarted = false
    private var hasRequests = false
    private var isClosed = false
    private var sleeps = SleepTimers()
    private var progress = ProgressWatch()
    /// The time that was passed to `timerFired` in this loop iteration; nil if the timer has not fired. Used to check
    /// that the engine makes progress.
    private var timerTime: Instant?
    private var shutdownWaiters: [Suspension] = []

    /// Creates a driver, without starting its event loop or connecting.
    ///
    /// - Parameter nodes: The node names for errors and events, in the same order as the transport's nodes.
    init(_ transport: any Transport, nodes: [String], loop: EventLoop, policy: Policy, observers: Observers) {
        self.transport = transport
        self.nodes = nodes
        inbox = Locked(Inbox(nodes: nodes.count, gatheringTime: loop.time.timing.gatheringTime))
        self.loop = loop
        clock = MonotonicClock(loop.time)
        self.observers = observers
        wallClock = WallClockBesideBoot(loop.time)
        engine = Engine(policy, reportsSteps: observers.wantSteps)
    }

    /// Starts the event loop and connects to the nodes. The loop retains the driver until the shutdown.
    ///
    /// - Parameter connectingOnDemand: Whether to delay connecting until a message needs the nodes.
    func start(connectingOnDemand: Bool = false) throws(EventLoop.SystemError) {
        try loop.start(
            onTimer: { self.timerFired(receivedUntil: Instant(nanoseconds: self.loop.servedAt)) },
            onIteration: { self.iterate() })
        observers.attach(self)
        loop.perform {
            self.engine.reportsSteps = self.observers.wantSteps
            (self.transport as? CredentialRefresher)?.onFailure = self.reportFailedCredentials
            if !connectingOnDemand { self.connect() }
        }
    }

    private func connect() {
        if !exchange(&isStarted, with: true) { handle(.start) }
    }

    /// Posts a message to the driver. Can be called from any thread. Messages that arrive together are handled as one
    /// batch, with one socket write for each node.
    func post(_ message: Message) {
        let (isClosed, isDue) = inbox.withLock { ($0.isClosed, !($0.isClosed && message.isNotice) && $0.add(message)) }
        guard isDue else { return }
        if isClosed { afterClose.withLock { _ in iterate() } } else { loop.wakeNow() }
    }

    /// Tells the ``Inbox`` that a task has resumed after its acquire or release. The inbox waits up to
    /// `Timing.gatheringTime` for all such tasks, so that their next messages form one batch.
    func callerContinues() {
        if inbox.withLock({ $0.countCaller() }) { loop.wakeNow() }
    }
}

// MARK: - Iterations of the loop

extension Driver {
    private func iterate() {
        inbox.withLock { $0.take(at: clock.now(), into: &messages) }
        if !messages.isEmpty { handleMessages() }
        endIteration()
        if exchange(&hasNewEvents, with: false) { observers.wakeReaders() }
        random.discard()
    }

    private func handleMessages() {
        for message in messages {
            if !isStarted, message.needsNodes { connect() }
            if message.needsEngineUpToDate { handleInputs() }
            if let input = input(for: message) { inputs.append(input) }
        }
        messages.empty()
        handleInputs()
    }

    /// Handles a message, and returns the resulting input for the engine; nil if the message needs no input.
    private func input(for message: Message) -> Input? {
        switch message {
        case .acquire(let request, let resource, let details):
            return begin(request, of: resource).map { .acquire($0, details) }
        case .adopt(let request, let resource, let details, let adoption):
            return begin(request, of: resource).map { .adopt($0, details, adoption) }
        case .detach(let session, let caller):
            guard replies.addDetach(caller, of: session) else {
                caller.answer(false)
                return nil
            }
            return .detach(session)
        case .cancel(let request):
            return request.session.map { .cancel($0) }
        case .extend(let session, let resource, let ttl, let caller):
            let id = replies.addExtension(PendingReplies.Extension(resource: resource, caller: caller))
            return .extend(session, id, ttl: ttl)
        case .release(let session):
            return .release(session)
        case .drop(let session):
            report(
                .dropped, about: session,
                reason: "the lease was deallocated without a release, so the lock stays held until it expires")
            return .drop(session)
        case .adminRequest(let adminRequest, let caller):
            return .adminRequest(replies.addAdminRequest(caller), adminRequest)
        case .health(let trial, let caller):
            caller.answer(health(trial: trial))
            return nil
        case .readLeader(let key, let caller):
            return .readLeader(replies.addLeaderRead(caller), key)
        case .follow(let mailbox):
            return leaders.add(mailbox)
        case .unfollow(let mailbox):
            return leaders.remove(mailbox)
        case .sleep(let sleep):
            sleeps.add(sleep)
            return nil
        case .cancelSleep(let sleep):
            sleeps.remove(sleep)
            return nil
        case .observersChanged:
            engine.reportsSteps = observers.wantSteps
            return nil
        case .keepMinimumHold(let session):
            return .keepMinimumHold(session)
        case .afterEarlier(let caller):
            caller.resume()
            return nil
        case .shutdown(let waiter):
            return shutDown(waiter)
        }
    }

    private func health(trial: [AdminRequest.Answers]?) -> RedlockCore.Health {
        var health = engine.health(at: clock.now(), trial: trial)
        // A `lead` call without a lease counts as waiting. The engine misses such a call while the call sleeps between
        // two terms as leader.
        health.waiting = max(health.waiting, candidates.withLock { $0 } - health.leases)
        return health
    }

    /// Creates a session for the request and returns the session ID. Fails the request and returns nil if it was
    /// already cancelled, or if no session ID is free.
    private func begin(_ request: LockRequest, of resource: Resource) -> SessionID? {
        if !exchange(&hasRequests, with: true) {
            observers.stopKeepingEarlyEvents()
            engine.reportsSteps = observers.wantSteps
        }
        let failure: RedlockError
        switch request.begin(as: { engine.newSession() }) {
        case .begun(let session):
            callers.insert(request, of: resource, as: session)
            return session
        case .cancelled:
            failure = Refusal(reason: .cancelled, attempts: 0, votes: []).error(of: resource, votes: [])
        case .tooMany:
            failure = RedlockError(tooManySessionsFor: resource)
        }
        request.finish(.failure(failure))?.resume()
        return nil
    }

    private func timerFired(receivedUntil: Instant) {
        timerTime = receivedUntil
        sleeps.finish(dueAt: clock.now())
        transport.handleTimer()
        handle(.timer(receivedUntil: receivedUntil))
    }

    private func handle(_ input: Input) {
        inputs.append(input)
        handleInputs()
    }

    /// Passes all pending inputs to the engine and carries out the directives. Repeats until no inputs are left.
    ///
    /// The engine handles all inputs before the first directive is carried out. This is faster than one input at a
    /// time, because the code of each phase fits into the processor's instruction cache.
    ///
    /// Carrying out a directive can produce another input immediately, for example if a connection is refused. That
    /// input is queued until the current directives are done.
    private func handleInputs() {
        let isCarryingOutDirectives = !directives.isEmpty
        guard !isCarryingOutDirectives else { return }
        while !inputs.isEmpty {
            let now = clock.now()
            unwrittenSince = unwrittenSince ?? now
            var generator: any RandomNumberGenerator = random
            engine.handle(&inputs, at: now, wall: wallClock.reading(at: now), using: &generator, into: &directives)
            inputs.empty()
            for directive in directives { carryOut(directive) }
            directives.empty()
        }
        if !answered.isEmpty { resumeAnswered() }
    }

    private func resumeAnswered() {
        // Tell the inbox to wait for these callers, so that their next commands share one socket write.
        inbox.withLock { $0.expect(callers: answered.count, at: clock.now()) }
        for caller in answered { caller.resume() }
        answered.empty()
    }

    /// Flushes the transport's buffered commands, and sets the loop's timer to the next deadline.
    private func endIteration() {
        guard !isClosed else { return }
        transport.flush()
        if let start = unwrittenSince.take(), clock.now() - start >= time.timing.lateWrite {
            engine.recordLateWrite(batchesSince: start, at: clock.now())
        }
        // Check whether all votes have finished by polling the dispatch group. `notify` would start Dispatch's thread
        // pool, which aborts the process if no file descriptor is available. Polling cannot miss the last vote, because
        // only this event loop calls `leave()`.
        if awaitsVotes, votesInFlight.wait(timeout: .now()) == .success {
            awaitsVotes = false
            loop.perform { self.handle(.votesEnded) }
        }
        let deadline = engine.nextDeadline
        if let time = timerTime.take(), progress.countTimer(at: time, nextDeadline: deadline) {
            observe(noProgress(engine.dueParts(at: time)))
        }
        if deadline < .distantFuture { loop.wake(at: progress.wakeTime(for: deadline).nanoseconds) }
        if let deadline = transport.deadline { loop.wake(at: deadline) }
        if let end = sleeps.nextEnd { loop.wake(at: end.nanoseconds) }
        if let deadline = inbox.withLock({ $0.deadline }) { loop.wake(at: deadline.nanoseconds) }
    }
}

// MARK: - Directives

extension Driver {
    private func carryOut(_ directive: Directive) {
        switch directive {
        case .dial(let node, let id):
            switch id.role {
            case .commands: transport.connect(node, id: id, handler(node, id: id))
            case .subscriptions: transport.listen(node, handler(node, id: id))
            }
        case .endDial(let node, let id):
            // Close the connection gracefully. Discarding unsent data would cause a TCP reset, which servers write to
            // their logs.
            disconnect(node, id: id, discardUnsent: false)
        case .select(let node, let id):
            transport.select(node, id: id)
        case .disconnect(let node, let id, let discardUnsent):
            if !discardUnsent { transport.flush() }
            disconnect(node, id: id, discardUnsent: discardUnsent)
        case .broadcast(let command, let targets, _, let awaiting):
            for _ in awaiting { votesInFlight.enter() }
            transport.send(command, to: targets)
        case .send(let command, let node):
            transport.send(command, to: NodeSet(node))
        case .subscribe(let key, let node, let topic):
            transport.subscribe(true, to: key, topic: topic, at: node)
        case .unsubscribe(let key, let node, let topic):
            transport.subscribe(false, to: key, topic: topic, at: node)
        case .endParts(let parts):
            for _ in parts { votesInFlight.leave() }
        case .awaitVotes:
            awaitsVotes = true
        case .answer(let answer):
            self.answer(answer)
        case .report(let report):
            guard let event = event(for: report) else { return }
            observers.tell(event)
            hasNewEvents = true
        case .closed:
            close()
        }
    }

    private func disconnect(_ node: Int, id: ConnectionID, discardUnsent: Bool) {
        switch id.role {
        case .commands: transport.disconnect(node, id: id, discardUnsent: discardUnsent)
        case .subscriptions: transport.stopListening(node)
        }
    }

    private func handler(_ node: Int, id: ConnectionID) -> (ConnectionEvent) -> Void {
        { [self] event in
            switch event {
            case .connected(let handshake):
                if case .server(let info) = handshake { timeoutAdvice[node] = info.timeoutAdvice }
                handle(.connected(node: node, id, handshake))
            case .handshakeError(let text): handle(.handshakeError(node: node, id, text))
            case .answers(let answers): handle(.answers(node: node, id, answers))
            case .pushes(let pushes):
                for push in pushes { inputs.append(.pushed(node: node, id, push)) }
                handleInputs()
            case .closed(let reason, let kind):
                disconnect(node, id: id, discardUnsent: true)
                handle(.disconnected(node: node, id, reason: reason, kind: kind))
            }
        }
    }
}

// MARK: - Shutdown

extension Driver {
    private func shutDown(_ waiter: Suspension?) -> Input? {
        isShuttingDown.withLock { $0 = true }
        sleeps.shutDown()
        leaders.shutDown()
        if let waiter {
            guard !isClosed else {
                waiter.resume()
                return nil
            }
            shutdownWaiters.append(waiter)
        }
        return .shutdown
    }

    /// Closes the transport and stops the event loop. No votes are in flight by now, because the engine has closed all
    /// connections.
    private func close() {
        loop.perform { [self] in
            afterClose.withLock { _ in
                // From here on, a thread that posts a message also handles it. The `iterate` call below handles the
                // messages that were posted earlier.
                isClosed = true
                inbox.withLock { $0.close() }
                sleeps.close()
                // Close the transport to break a retain cycle: the handlers of its connections retain this driver.
                transport.close()
                loop.stop()
                observers.detach(self)
                for waiter in exchange(&shutdownWaiters, with: []) { waiter.resume() }
                iterate()
            }
        }
    }
}
