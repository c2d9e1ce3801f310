import FlyingFox
import Redlock

extension HTTPResponse {
    /// Turns an error of the lock into a status. `Retry-After` means that no work was done, so a retry is safe.
    ///
    /// The error's text names the nodes, so it belongs only in the log, which ``Telemetry`` writes.
    init(_ error: RedlockError) {
        switch (error.code, error.bodyResult) {
        case (_, .some):
            self.init(.internalServerError, "the lock was lost during the work, which may have had an effect")
        case (.heldByAnother, nil):
            self.init(.conflict, "another request is working on this", retryAfter: .seconds(1))
        case (.unavailable, nil), (.expired, nil), (.lost, nil), (.shutDown, nil):
            self.init(.serviceUnavailable, "locks are unavailable", retryAfter: error.retryAfter ?? .seconds(1))
        case (.invalidArgument, nil):
            self.init(.badRequest, "the name is too long")
        default:
            self.init(.internalServerError, "the lock failed: \(error.code)")
        }
    }

    init(_ status: HTTPStatusCode, _ text: String, retryAfter: Duration? = nil) {
        self.init(statusCode: status, headers: [.contentType: "text/plain; charset=utf-8"], body: .init(text.utf8))
        headers[HTTPHeader("Retry-After")] = retryAfter.map { String(Int(($0 / .seconds(1)).rounded(.up))) }
    }
}
