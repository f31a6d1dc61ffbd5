// SPDX-License-Identifier: Apache-2.0
internal import KMSSupport
internal import KMSTransport

/// Makes the requests that follow a write see it, although a standby node answers from its own copy.
///
/// OpenBao 2.7 and Vault Enterprise return the position of their log with each response. A node that is behind that
/// position forwards the request, or asks for a retry.
final class OpenBaoLastWrite: Sendable {
    private struct Write {
        /// Nil if the server has sent no index.
        let index: String?
        let headers: RequestHeaders
        let expiry: Deadline
    }

    static var indexHeader: String { "x-vault-index" }

    private let usual: RequestHeaders = OpenBao.headers
    private let last: Locked<Write?> = Locked(nil)

    /// An index is not kept for long, because the log of a restored cluster may never reach it.
    private static var indexMilliseconds: Int { 10_000 }
    private static var lagMilliseconds: Int { 1_000 }

    func note(_ response: HTTPResponse) {
        let index: String? = response.wantedHeader
        let write: Write = Write(
            index: index, headers: index.map { headers(with: $0, "forward-active-node") } ?? usual,
            expiry: Deadline(milliseconds: index == nil ? Self.lagMilliseconds : Self.indexMilliseconds))
        last.withLock { $0 = write }
    }

    /// The headers of the next request.
    var headers: RequestHeaders { recent?.headers ?? usual }

    /// Whether a refusal may only mean that the node has not caught up.
    var mayBeUnseen: Bool { recent.map { $0.index == nil } ?? false }

    /// The headers of a request that the node answers only once it has the write.
    var awaitingHeaders: RequestHeaders? { recent?.index.map { headers(with: $0, "await-state") } }

    private var recent: Write? { last.withLock { $0?.expiry.isOver == false ? $0 : nil } }

    private func headers(with index: String, _ behavior: String) -> RequestHeaders {
        var fields: [(name: String, value: Secret)] = usual.fields + [("X-Vault-Index", Secret(index))]
        // Vault's index is the base64 of "v1:…". By default, Vault rejects the second header, and responds with 412.
        if !index.hasPrefix("djE6") { fields.append(("X-Vault-Inconsistent", Secret(behavior))) }
        return RequestHeaders(fields)
    }
}
