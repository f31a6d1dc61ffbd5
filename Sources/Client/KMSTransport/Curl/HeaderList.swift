internal import CCurl
package import KMSSupport

/// An Authorization header, written once as libcurl wants it: each request that has it only points to it.
package final class Authorization: Sendable {
    /// The header's value.
    package let value: Secret
    /// The header with a zero at its end.
    fileprivate let line: Secret
    /// Whether the value can be in a header.
    fileprivate let isPrintable: Bool

    package init(_ value: Secret) {
        self.value = value
        (line, isPrintable) = headerLine("Authorization", value)
    }

    /// Of the value. Do not keep it.
    package var text: String { value.text }
}

/// Headers that only some requests have.
package final class RequestHeaders: Sendable {
    package let fields: [(name: String, value: Secret)]
    /// As in `Authorization`.
    fileprivate let lines: [Secret]
    fileprivate let isPrintable: Bool
    /// Who signs the request; nil: nobody does.
    ///
    /// A signed request has these headers and libcurl's own instead of the usual ones: libcurl signs every header that it
    /// is given, and up to 7.88 also those that it is told to leave out.
    let signer: RequestSigner?
    /// Whether these headers replace the usual ones, which ask for JSON.
    fileprivate let replacesCommon: Bool

    package init(_ headers: [(name: String, value: Secret)], signer: RequestSigner? = nil) {
        fields = headers
        let lines = headers.map { headerLine($0.name, $0.value) }
        self.lines = lines.map(\.line)
        isPrintable = lines.allSatisfy(\.isPrintable)
        self.signer = signer
        replacesCommon = signer != nil || headers.contains { $0.name == "Accept" }
    }
}

/// The header with a zero at its end, and whether the value can be in a header.
private func headerLine(_ name: String, _ value: Secret) -> (line: Secret, isPrintable: Bool) {
    var line = Array((name + ": ").utf8)
    // A longer array would be made in another place, and this one not be zeroed.
    line.reserveCapacity(line.count + value.count + 1)
    value.withBytes { line.append(contentsOf: $0) }
    let isPrintable = line.allSatisfy { $0 >= 0x20 && $0 < 0x7F }
    line.append(0)
    return (Secret(copying: &line), isPrintable)
}

/// The headers of a handle's requests as libcurl wants them: the same ones for all, and in front of them the one with the
/// request's credential and those that only this request has.
///
/// Used by one thread at a time, which has the handle.
final class HeaderList {
    private typealias Node = UnsafeMutablePointer<curl_slist>

    private let common: CommonHeaders
    private let first: Node
    /// For `RequestHeaders`; most handles never need them.
    private var others: [Node] = []

    init(_ common: CommonHeaders) {
        self.common = common
        first = HeaderList.node()
    }

    deinit {
        first.deallocate()
        for node in others { node.deallocate() }
    }

    /// Stays good until the next call or `forget`, while the request's authorization and headers live.
    func list(for request: HTTPRequest) throws(TransportError) -> UnsafeMutablePointer<curl_slist>? {
        var rest: Node? = common.list(for: request).pointer
        if let headers = request.headers { rest = try list(headers, before: headers.replacesCommon ? nil : rest) }
        guard let authorization = request.authorization else { return rest }
        guard authorization.isPrintable else { throw HeaderList.unprintable }
        return HeaderList.set(first, authorization.line, before: rest)
    }

    private func list(_ headers: RequestHeaders, before rest: Node?) throws(TransportError) -> Node? {
        guard headers.isPrintable else { throw HeaderList.unprintable }
        while others.count < headers.lines.count { others.append(HeaderList.node()) }
        return zip(others, headers.lines).reduce(rest) { rest, pair in HeaderList.set(pair.0, pair.1, before: rest) }
    }

    /// The request is over, and its authorization may go.
    func forget() {
        // Not nil: libcurl may still look at the list, if the response is unread.
        let empty = UnsafeMutableRawPointer(mutating: ("" as StaticString).utf8Start).assumingMemoryBound(
            to: CChar.self)
        first.pointee.data = empty
        for node in others { node.pointee.data = empty }
    }

    private static func node() -> Node {
        let node = Node.allocate(capacity: 1)
        node.initialize(to: curl_slist())
        return node
    }

    private static func set(_ node: Node, _ line: Secret, before rest: Node?) -> Node {
        // libcurl takes it for one that may be written to, and only reads.
        node.pointee.data = line.withBytes {
            UnsafeMutableRawPointer(mutating: $0.baseAddress)?.assumingMemoryBound(to: CChar.self)
        }
        node.pointee.next = rest
        return node
    }

    private static var unprintable: TransportError {
        TransportError(.refused, "the credential contains characters that cannot be in a header", wasNeverSent: true)
    }
}

/// What the requests of all handles have in common.
final class CommonHeaders: Sendable {
    private let withoutBody: StringList
    private let withBody: StringList
    private let withLongBody: StringList

    /// In bytes. No libcurl asks before it sends so few.
    private static var longestShortBody: Int { 1_024 }

    init() throws(TransportError) {
        // User-Agent is here because libcurl writes its own option twice.
        let all = ["User-Agent: kms-pkcs11", "Accept: application/json"]
        let typed = all + ["Content-Type: application/json"]
        withoutBody = try StringList(all)
        withBody = try StringList(typed)
        // Without an empty Expect libcurl would ask before it sends a large body, and wait a second for an answer.
        // Others go without it, because libcurl searches the list many times for each request.
        withLongBody = try StringList(typed + ["Expect:"])
    }

    func list(for request: HTTPRequest) -> StringList {
        guard request.method != .get else { return withoutBody }
        return request.body?.count ?? 0 > CommonHeaders.longestShortBody ? withLongBody : withBody
    }
}
