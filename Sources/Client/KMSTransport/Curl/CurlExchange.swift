internal import CCurl
import Glibc
internal import KMSSupport

/// One request and its answer on one handle. The request is handed down, not kept: a copy costs more than a parameter.
struct CurlExchange {
    let handle: CurlHandle
    let settings: CurlSettings
    let limits: Endpoints.Limits

    /// Inside `CurlScope`. Steps out of the fork gate while it waits.
    ///
    /// - Parameters:
    ///   - isFresh: use no connection of an earlier request.
    ///   - began: when, on the clock of `Deadline.now`.
    func run(_ request: HTTPRequest, isFresh: Bool, since began: UInt64) throws(TransportError) -> HTTPResponse {
        if handle.hasUnreadResponse { discardResponse(since: began) }
        // Such a request is sent once: over a connection that has just answered, or else over a new one.
        let isSentOnce = !request.isRepeatable || !request.needsResponse
        let mustReuse = isSentOnce && !isFresh && handle.hasJustAnswered(now: Deadline.now)
        let leavesEarly = mustReuse && !request.needsResponse && !Gate.isTask
        handle.sockets.refusesNew = mustReuse
        try prepare(request, isFresh: isFresh || (!request.isRepeatable && !mustReuse), now: began)
        // The transfer ends with the next request, however late that comes.
        if leavesEarly { try handle.set(CURLOPT_TIMEOUT_MS, 0, &handle.timeout) }
        let code = withBody(of: request) { transfer(since: began, leavesEarly: leavesEarly) }
        handle.headers.forget()
        if handle.hasUnreadResponse { return HTTPResponse(status: 204, contentType: "", body: []) }
        let connects = number(CURLINFO_NUM_CONNECTS)
        if connects > 0 { settings.options.counters.count(.connects, UInt64(connects)) }
        guard code == CURLE_OK else { throw failure(code) }
        handle.answeredAt = Deadline.now
        return answer(to: request, since: began)
    }

    /// If it does not come soon, libcurl closes the connection, and the next request opens another.
    private func discardResponse(since began: UInt64) {
        _ = wait(until: limits.deadline.limited(toMilliseconds: 1_000), since: began) { false }
        handle.driver.end()
        handle.hasUnreadResponse = false
    }

    private func prepare(_ request: HTTPRequest, isFresh: Bool, now: UInt64) throws(TransportError) {
        let option = OptionSetter(easy: handle.easy)
        handle.errorText.pointee = 0
        handle.receiver.begin()
        try setPath(request.path)
        try setMethod(request.method, option)
        if handle.signer !== request.headers?.signer { try handle.setSigner(request.headers?.signer) }
        let headers = try handle.headers.list(for: request)
        if handle.headerList != headers {
            try option.set(CURLOPT_HTTPHEADER, pointer: headers)
            handle.headerList = headers
        }
        try handle.set(CURLOPT_FRESH_CONNECT, isFresh ? 1 : 0, &handle.isFresh)
        let connecting = limits.deadline.limited(toMilliseconds: limits.connectMilliseconds, since: now)
        var now = now
        if !settings.lookups.isEmpty, handle.isFresh == 1 || !handle.sockets.isConnected {
            try handle.findAddresses(before: connecting)
            now = Deadline.now
        }
        try handle.set(CURLOPT_TIMEOUT_MS, max(1, limits.deadline.remaining(at: now)), &handle.timeout)
        try handle.set(CURLOPT_CONNECTTIMEOUT_MS, max(1, connecting.remaining(at: now)), &handle.connectTimeout)
    }

    private func setPath(_ path: String) throws(TransportError) {
        guard handle.path != path else { return }
        handle.path = nil
        let isPath = path.utf8.first == UInt8(ascii: "/")
        guard isPath, path.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) else {
            throw TransportError(.refused, "the request path is not percent-encoded", wasNeverSent: true)
        }
        try handle.setURL(settings.address + path)
        handle.path = path
    }

    private func setMethod(_ method: HTTPRequest.Method, _ option: OptionSetter) throws(TransportError) {
        guard handle.method != method else { return }
        handle.method = nil
        if method == .get {
            try option.set(CURLOPT_HTTPGET, 1)
            try option.set(CURLOPT_CUSTOMREQUEST, pointer: nil)
        } else {
            try option.set(CURLOPT_POST, 1)
            try option.set(CURLOPT_CUSTOMREQUEST, method.rawValue)
        }
        handle.method = method
    }

    /// libcurl does not copy the body: it stays where it is while `body` runs.
    private func withBody(of request: HTTPRequest, _ body: () -> CURLcode) -> CURLcode {
        guard request.method != .get else { return body() }
        let count = request.body?.count ?? 0
        // Before 7.80, libcurl ignores the size when it signs for AWS, and reads up to a zero byte.
        return withUnsafeTemporaryAllocation(byteCount: count + 1, alignment: 1) { buffer in
            request.body?.withUnsafeBytes { buffer.copyMemory(from: $0) }
            buffer[count] = 0
            defer { Secret.wipe(buffer) }
            defer { _ = CCurl_setopt_pointer(handle.easy, CURLOPT_POSTFIELDS, nil) }
            if handle.bodySize != count {
                let size = CCurl_setopt_offset(handle.easy, CURLOPT_POSTFIELDSIZE_LARGE, curl_off_t(count))
                guard size == CURLE_OK else { return size }
                handle.bodySize = count
            }
            let fields = CCurl_setopt_pointer(handle.easy, CURLOPT_POSTFIELDS, buffer.baseAddress)
            guard fields == CURLE_OK else { return fields }
            return body()
        }
    }

    private func transfer(since began: UInt64, leavesEarly: Bool) -> CURLcode {
        handle.sockets.openError = 0
        guard handle.driver.begin() else { return CURLE_OUT_OF_MEMORY }
        let code = wait(until: limits.deadline, since: began) { leavesEarly && number(CURLINFO_REQUEST_SIZE) > 0 }
        guard let code else {
            handle.hasUnreadResponse = true
            return CURLE_OK
        }
        handle.driver.end()
        return code
    }

    /// The result of the transfer; nil if `isEnough` says so before.
    private func wait(until deadline: Deadline, since began: UInt64, isEnough: () -> Bool) -> CURLcode? {
        let driver = handle.driver
        while true {
            if let result = driver.advance() {
                endUnusedConnections()
                return result
            }
            if isEnough() { return nil }
            let remaining = deadline.remaining
            guard remaining > 0 else { return CURLE_OPERATION_TIMEDOUT }
            let events = driver.wait(milliseconds: min(remaining, ConnectionSockets.lookMilliseconds))
            if events == 0, handle.sockets.isSilent(since: began) {
                strcpy(handle.errorText, "the peer does not acknowledge any data")
                return number(CURLINFO_REQUEST_SIZE) == 0 ? CURLE_COULDNT_CONNECT : CURLE_SEND_ERROR
            }
        }
    }

    /// libcurl looks at the sockets of ended connections during the next transfer only. A host that asks for nothing more
    /// would have them for ever.
    private func endUnusedConnections() {
        guard CurlLibrary.keepsEndedSockets else { return }
        var kept = curl_socket_t(-1)
        guard CCurl_getinfo_socket(handle.easy, &kept) == CURLE_OK else { return }
        let ended = handle.sockets.shutDown(except: kept)
        if !ended.isEmpty { handle.driver.close(ended) }
    }

    private func answer(to request: HTTPRequest, since began: UInt64) -> HTTPResponse {
        var type: UnsafeMutablePointer<CChar>?
        _ = CCurl_getinfo_string(handle.easy, CURLINFO_CONTENT_TYPE, &type)
        let status = number(CURLINFO_RESPONSE_CODE)
        var response = HTTPResponse(
            status: status, contentType: type.map { CurlExchange.text($0) } ?? "", body: handle.receiver.takeBody())
        if request.isProbe { (response.date, response.peer) = (handle.receiver.header("date"), peer) }
        if let name = request.wantedHeader { response.wantedHeader = handle.receiver.header(name, maxLength: 512) }
        guard status >= 300 || isSlow(since: began) else { return response }
        response.requestID =
            handle.receiver.header("x-request-id") ?? handle.receiver.header("x-amzn-requestid")
            ?? handle.receiver.header("x-ms-request-id")
        var address: UnsafeMutablePointer<CChar>?
        _ = CCurl_getinfo_string(handle.easy, CURLINFO_REDIRECT_URL, &address)
        response.redirect = address.map { CurlExchange.text($0) }
        var wait: curl_off_t = 0
        _ = CCurl_getinfo_offset(handle.easy, CURLINFO_RETRY_AFTER, &wait)
        if wait > 0 { response.retryAfterSeconds = Int(clamping: wait) }
        return response
    }

    /// Whether there will be a line about it in the log.
    private func isSlow(since began: UInt64) -> Bool {
        let limit = settings.options.slowMilliseconds
        return limit > 0 && (Deadline.now &- began) / 1_000_000 >= UInt64(limit)
    }

    /// The usual type needs no memory of its own.
    private static func text(_ type: UnsafePointer<CChar>) -> String {
        strcmp(type, "application/json") == 0 ? "application/json" : String(cString: type)
    }

    private func failure(_ code: CURLcode) -> TransportError {
        if handle.sockets.refusesNew, code == CURLE_COULDNT_CONNECT {
            var error = TransportError(.interrupted, "\(settings.address): the connection ended without a response")
            error.isStaleConnection = true
            return error
        }
        let wasNeverSent = number(CURLINFO_REQUEST_SIZE) == 0 && !handle.sockets.refusesNew
        if wasNeverSent, let error = TransportError(openFiles: handle.sockets.openError, endpoint: settings.address) {
            return error
        }
        let isAnswered = number(CURLINFO_HEADER_SIZE) > 0 || handle.receiver.count > 0
        var error = TransportError(
            code: code, detail: String(cString: handle.errorText), endpoint: settings.address,
            server: settings.options.server, refusal: handle.receiver.refusal)
        error.wasNeverSent = wasNeverSent
        let isKept = number(CURLINFO_NUM_CONNECTS) == 0
        let isBroken = error.kind == .interrupted || error.kind == .connection
        error.isStaleConnection = isKept && isBroken && !isAnswered
        return error
    }

    private var peer: String? {
        var address: UnsafeMutablePointer<CChar>?
        _ = CCurl_getinfo_string(handle.easy, CURLINFO_PRIMARY_IP, &address)
        guard let address, address.pointee != 0 else { return nil }
        return String(cString: address)
    }

    private func number(_ info: CURLINFO) -> Int {
        var value = 0
        _ = CCurl_getinfo_long(handle.easy, info, &value)
        return value
    }
}
