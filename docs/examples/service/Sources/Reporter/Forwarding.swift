import FlyingFox
import Foundation

#if canImport(FoundationNetworking)
import FoundationNetworking
#endif

extension HTTPRequest {
    private static let mark = HTTPHeader("X-Forwarded-To-Leader")
    private static let connectionHeaders: Set<HTTPHeader> = [
        .connection, .host, .contentLength, .contentEncoding, .transferEncoding,
    ]

    /// Whether another instance has forwarded this request. It is not forwarded again, so it cannot go round in a circle.
    var isForwarded: Bool { headers[Self.mark] != nil }

    /// Sends this request to another instance, once. After a failure, that instance may have handled it.
    func forward(to url: String) async -> HTTPResponse {
        guard let target = URL(string: url + self.target.rawValue) else {
            return HTTPResponse(.badGateway, "invalid URL")
        }
        var request = URLRequest(url: target)
        request.httpMethod = method.rawValue
        request.timeoutInterval = 3
        for (name, value) in headers where !Self.connectionHeaders.contains(name) || name == .contentEncoding {
            request.setValue(value, forHTTPHeaderField: name.rawValue)
        }
        request.setValue("1", forHTTPHeaderField: Self.mark.rawValue)
        // If a reused connection breaks, URLSession sends the request again by itself.
        request.setValue("close", forHTTPHeaderField: "Connection")
        do {
            request.httpBody = try await bodyData
            let (body, response) = try await Relay.session.data(for: request)
            guard let response = response as? HTTPURLResponse else { throw URLError(.badServerResponse) }
            var forwarded = HTTPResponse(statusCode: HTTPStatusCode(response.statusCode, phrase: ""), body: body)
            for case (let name as String, let value as String) in response.allHeaderFields
            where !Self.connectionHeaders.contains(HTTPHeader(name)) {
                forwarded.headers[HTTPHeader(name)] = value
            }
            return forwarded
        } catch let error as URLError where error.code == .cannotConnectToHost {
            return HTTPResponse(.serviceUnavailable, "the leader is unreachable", retryAfter: .seconds(1))
        } catch {
            return HTTPResponse(.gatewayTimeout, "the leader has not answered, and may have done the work")
        }
    }
}

/// A session that keeps nothing of one client for the next, and leaves redirects to the client. Like every URLSession,
/// it decompresses a body, and joins repeated headers.
private final class Relay: NSObject, URLSessionTaskDelegate {
    static let session: URLSession = {
        let configuration = URLSessionConfiguration.ephemeral
        configuration.httpCookieStorage = nil
        configuration.urlCache = nil
        configuration.urlCredentialStorage = nil
        return URLSession(configuration: configuration, delegate: Relay(), delegateQueue: nil)
    }()

    func urlSession(
        _: URLSession, task: URLSessionTask, willPerformHTTPRedirection: HTTPURLResponse, newRequest: URLRequest,
        completionHandler: @escaping @Sendable (URLRequest?) -> Void
    ) { completionHandler(nil) }
}
