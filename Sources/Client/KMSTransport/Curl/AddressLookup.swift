internal import CCurl
internal import CTransport
import Glibc
internal import KMSSupport

/// Finds the addresses of a host that connections go to, so that libcurl need not: it waits for its own lookups to end,
/// past every deadline, before 7.87 always and later under conditions that changed twice.
///
/// After a failed or slow lookup, it uses the last known addresses. TLS still verifies the name.
final class AddressLookup: Sendable {
    private struct Known {
        let entry: String
        /// False after a connection has failed, because the host may have moved.
        var isReachable: Bool = true
    }

    /// How long a lookup may delay a connection to addresses that have worked.
    private static var patienceMilliseconds: Int { 250 }

    private let known: Locked<Known?> = Locked(nil)
    private let host: String
    private let port: Int
    private let isProxy: Bool

    /// - Parameter host: without brackets.
    /// - Returns: nil for what needs no lookup: an address, and localhost, for which libcurl has both loopback addresses.
    init?(_ host: String, port: Int, isProxy: Bool) {
        var address = in6_addr()
        guard inet_pton(AF_INET, host, &address) != 1, inet_pton(AF_INET6, host, &address) != 1 else { return nil }
        guard host.lowercased() != "localhost", !host.lowercased().hasSuffix(".localhost") else { return nil }
        self.host = host
        self.port = port
        self.isProxy = isProxy
    }

    /// An entry of CURLOPT_RESOLVE. Steps out of the fork gate while it waits.
    ///
    /// - Parameter endpoint: for messages.
    func entry(for endpoint: String, before deadline: Deadline) throws(TransportError) -> String {
        guard let old = known.withLock({ $0 }) else {
            return try lookUp(for: endpoint, before: deadline, mayBlock: true)
        }
        let patience: Int = min(deadline.remaining / 2, old.isReachable ? Self.patienceMilliseconds : 2_000)
        do {
            let limit: Deadline = deadline.limited(toMilliseconds: patience)
            return try lookUp(for: endpoint, before: limit, mayBlock: !old.isReachable)
        } catch {
            Log.info("using the last known addresses: \(error.message)")
            known.withLock { $0?.isReachable = true }
            return old.entry
        }
    }

    func refresh(before deadline: Deadline) { _ = try? lookUp(for: host, before: deadline, mayBlock: false) }

    func noteFailedConnection() { known.withLock { $0?.isReachable = false } }

    private func lookUp(for endpoint: String, before deadline: Deadline, mayBlock: Bool) throws(TransportError)
        -> String
    {
        let pipe = name_lookup(host, HostThreads.areAllowed, mayBlock)
        guard pipe >= 0 else {
            throw TransportError(openFiles: errno, endpoint: endpoint)
                ?? TransportError(.refused, "\(endpoint): no thread or memory to look up \(host)", wasNeverSent: true)
        }
        defer { close(pipe) }
        var waiting = pollfd(fd: pipe, events: Int16(POLLIN), revents: 0)
        var count: Int32
        // Signals of the host interrupt it.
        repeat {
            count = Gate.wait(for: &waiting, count: 1, milliseconds: deadline.remaining)
        } while count < 0 && !deadline.isOver
        var answer = name_lookup_answer()
        guard count > 0, read(pipe, &answer, MemoryLayout.size(ofValue: answer)) > 0 else {
            throw TransportError(
                .timedOut,
                "\(endpoint): the DNS lookup of \(host) timed out; check this machine's DNS",
                wasNeverSent: true)
        }
        guard answer.error == 0 else { throw failure(answer.error, endpoint) }
        let entry: String = withUnsafeBytes(of: &answer.addresses) { text in
            "\(host):\(port):\(String(decoding: text.prefix { $0 != 0 }, as: UTF8.self))"
        }
        known.withLock { $0 = Known(entry: entry) }
        return entry
    }

    private func failure(_ code: Int32, _ endpoint: String) -> TransportError {
        let reason = gai_strerror(code).map { String(cString: $0) } ?? "error \(code)"
        var error = TransportError(
            code: isProxy ? CURLE_COULDNT_RESOLVE_PROXY : CURLE_COULDNT_RESOLVE_HOST,
            detail: "Could not resolve \(isProxy ? "proxy" : "host"): \(host): \(reason)", endpoint: endpoint)
        error.wasNeverSent = true
        return error
    }
}
