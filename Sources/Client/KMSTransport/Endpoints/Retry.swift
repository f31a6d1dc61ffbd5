package import KMSSupport

/// What may still come of a request after one attempt.
enum RetryVerdict {
    /// Nothing else: this is the result.
    case final
    /// Another endpoint may do what this one will not.
    case elsewhere
    /// Another endpoint, or the same one a little later.
    case again
    /// The KMS has too much to do and says when to come back.
    case later

    /// - Parameter request: what has consequences is sent a second time only if the first one surely had none.
    init(_ response: HTTPResponse, to request: HTTPRequest) {
        switch response.status {
        // Refused before it was executed.
        case 429: self = .later
        // 408: of a connection that the server had given up meanwhile. 502 to 504: of it, or of a load balancer before
        // it, that is not ready.
        case 408, 502...504: self = request.isRepeatable ? .again : .final
        case 500: self = request.isRepeatable ? .elsewhere : .final
        default: self = response.isUnrecognized && request.isRepeatable ? .elsewhere : .final
        }
    }

    init(_ error: TransportError, of request: HTTPRequest) {
        guard request.isRepeatable || error.wasNeverSent else {
            self = .final
            return
        }
        switch error.kind {
        case .resolution, .connection, .interrupted: self = .again
        // Not again at the same endpoint. Of a timeout, because TCP has tried several times by then, and waiting twice
        // helps nobody.
        case .tls, .timedOut, .protocolViolation: self = .elsewhere
        case .refused, .noMemory: self = .final
        }
    }
}

/// When a request is sent again to endpoints that have failed it, and after how long.
package struct RetrySchedule {
    private var attempts = 0
    private var longWaits: Int = 0

    package init() {}

    /// Attempts of one request after the first `Outage.retryWindow` of a 429 without Retry-After.
    package static var maximumThrottled: Int { 4 }

    /// Milliseconds to wait before the next try, or nil to give up.
    ///
    /// - Parameters:
    ///   - isAllowed: what the recent history says.
    ///   - requested: what the server asks for (Retry-After), in seconds.
    package mutating func wait(isAllowed: Bool, requested: Int? = nil, before deadline: Deadline) -> Int? {
        guard isAllowed, deadline.allowsRetries else { return nil }
        let wait = next(limit: 250, requested: requested)
        return wait < deadline.remaining ? wait : nil
    }

    /// 50, 100, 200 … ms, each shortened by up to a half, so that many clients do not come back in step.
    mutating func next(limit: Int, requested: Int?) -> Int {
        let step = min(50 << min(attempts, 5), limit)
        attempts += 1
        return max(Int.random(in: step / 2...step), min(requested ?? 0, 3_600) * 1_000)
    }

    /// Just above the default of `retry_timeout_millis`.
    static var patienceMilliseconds: Int { 10_500 }

    /// Up to 1, 2, 4, 8, 16, 16 … seconds, as Microsoft advises. The last attempt still has a second.
    mutating func longWait(before deadline: Deadline) -> Int? {
        let step = 1_000 << min(longWaits, 4)
        longWaits += 1
        let wait = min(Int.random(in: step * 3 / 4...step), deadline.remaining - 1_000)
        return deadline.allowsRetries && wait >= 500 ? wait : nil
    }

    /// Tries so far that ended in a wait.
    package var count: Int { attempts }
}

extension HTTPResponse {
    /// The server, or the load balancer in front of it, is not ready.
    var isOutage: Bool { (502...504).contains(status) || (isUnrecognized && status != 429) }
}

extension HTTPResponse {
    /// Whether it is a page of a portal, of a proxy or of another server. One that does not name its type is believed.
    func isForeign(to request: HTTPRequest) -> Bool {
        guard contentType != "application/json", request.expectsJSON else { return false }
        return (200..<300).contains(status) && !body.isEmpty && !contentType.isEmpty
            && !contentType.lowercased().contains("json")
    }
}

extension TransportError {
    static func foreign(_ response: HTTPResponse, _ address: String) -> TransportError {
        TransportError(
            .protocolViolation,
            "\(address): the response is \(response.contentType.prefix(64)) instead of JSON; is another server "
                + "at this address, or a proxy in between?")
    }

    /// The endpoint could not be reached, was lost, hangs, or is not what it should be.
    var isEndpointFailure: Bool { kind != .refused && kind != .noMemory }
}
