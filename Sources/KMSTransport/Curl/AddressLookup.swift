internal import CCurl
internal import CTransport
import Glibc
internal import KMSSupport

/// Finds the addresses of a host that connections go to, so that libcurl need not: it waits for its own lookups to end,
/// past every deadline, before 7.87 always and later under conditions that changed twice.
struct AddressLookup {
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
        let pipe = name_lookup(host)
        guard pipe >= 0 else {
            throw TransportError(openFiles: errno, endpoint: endpoint)
                ?? TransportError(.refused, "\(endpoint): not enough memory to look up \(host)", wasNeverSent: true)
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
        return withUnsafeBytes(of: &answer.addresses) { text in
            "\(host):\(port):\(String(decoding: text.prefix { $0 != 0 }, as: UTF8.self))"
        }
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
