import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import Testing

/// Simulated nodes of Fortanix's API behind the real `Endpoints`.
private final class Copies: HTTPTransport {
    struct Node {
        var failure: TransportError.Kind?
        var loginStatus = 200
        var hasKey = true
        /// Fails requests after the token has been checked.
        var loss: TransportError.Kind?
        var isConnectionStale = false
        /// A token is valid at the nodes with the same realm. A restart changes it.
        var realm: String
    }

    let counters = Counters()
    let nodeCount: Int
    private let clock = ManualClock()
    private let endpoints: Endpoints
    private let state: Locked<[Node]>
    private let log = Locked<[String]>([])

    init(_ count: Int, _ choice: EndpointChoice) {
        nodeCount = count
        endpoints = Endpoints((0..<count).map { "https://kms\($0)" }, choice: choice, failoverMilliseconds: 2_000)
        state = Locked((0..<count).map { Node(realm: "realm\($0)") })
    }

    subscript(index: Int) -> Node {
        get { state.withLock { $0[index] } }
        set { state.withLock { $0[index] = newValue } }
    }

    func nodes(afterRefusalBy node: Int) -> [Int] { endpoints.nodes(afterRefusalBy: node) }

    func move(to node: Int) { endpoints.move(to: node) }

    func perform(_ request: HTTPRequest, deadline: Deadline) throws(TransportError) -> HTTPResponse {
        try endpoints.perform(request, deadline: deadline) { (index, _) throws(TransportError) in
            let operation = plain(request.path).split(separator: "/").last ?? ""
            var result = "fails"
            defer { log.withLock { $0.append("\(index) \(operation) \(result)") } }
            let response = try respond(to: request, at: self[index])
            result = "\(response.status)"
            return response
        }
    }

    private func respond(to request: HTTPRequest, at node: Node) throws(TransportError) -> HTTPResponse {
        if let kind = node.failure { throw TransportError(kind, "failed", wasNeverSent: true) }
        if request.path == path.auth {
            var refusal = answer(node.loginStatus)
            refusal.retryAfterSeconds = node.loginStatus == 429 ? 3_600 : nil
            return node.loginStatus == 200 ? login(token: node.realm) : refusal
        }
        guard node.loginStatus == 200, request.authorization?.text == "Bearer \(node.realm)" else { return answer(401) }
        if let kind = node.loss {
            var error = TransportError(kind, "failed")
            error.isStaleConnection = node.isConnectionStale
            throw error
        }
        if request.path == path.terminate { return answer(204) }
        if request.method == .get {
            let key = #"{"kid":"k","name":"www","obj_type":"AES","key_ops":[],"enabled":true,"public_only":false}"#
            return answer(200, node.hasKey ? "[\(key)]" : "[]")
        }
        return node.hasKey ? answer(200, #"{"signature":"AQID"}"#) : answer(404)
    }

    /// "node operation status" of each attempt since the last call.
    @discardableResult
    func takeLog() -> [String] {
        log.withLock { log in
            defer { log = [] }
            return log
        }
    }

    func advance(seconds: Int) { clock.advance(milliseconds: seconds * 1_000) }

    func run<Result>(_ body: () throws -> Result) throws -> Result { try clock.run(body) }
}

private func sign(_ backend: FortanixDSM) -> BackendError.Kind? {
    do throws(BackendError) {
        _ = try backend.sign(
            SignatureRequest([UInt8](repeating: 1, count: 32), .standard(.ecdsa(.sha256)), key: KeyID("k")),
            deadline: soon)
        return nil
    } catch {
        return error.kind
    }
}

/// Runs `body` with a backend that has logged in at the first node.
private func withCopies(
    _ count: Int, _ choice: EndpointChoice, _ body: (Copies, FortanixDSM) throws -> Void
) throws {
    let nodes = Copies(count, choice)
    try nodes.run {
        let backend = FortanixDSM(transport: nodes)
        try backend.authenticate(Secret(apiKey), deadline: soon)
        nodes.takeLog()
        try body(nodes, backend)
    }
}

struct DifferingNodesTests {
    /// Another node could run it too.
    @Test func aChangeIsNotResentAfterAStaleConnection() throws {
        try withCopies(2, .lastGood) { nodes, backend in
            nodes[0].loss = .interrupted
            nodes[0].isConnectionStale = true
            #expect(throws: BackendError.self) { try backend.delete(KeyID("k"), deadline: soon) }
            #expect(nodes.takeLog() == ["0 k fails"])
        }
    }

    @Test(arguments: [EndpointChoice.lastGood, .firstHealthy])
    func aHealthyNodeGetsOneRequestPerSignature(choice: EndpointChoice) throws {
        try withCopies(3, choice) { nodes, backend in
            #expect(sign(backend) == nil)
            #expect(nodes.takeLog() == ["0 sign 200"])
        }
    }

    @Test(arguments: [EndpointChoice.lastGood, .firstHealthy])
    func anOutdatedCopyDoesNotProlongAnOutage(choice: EndpointChoice) throws {
        try withCopies(2, choice) { nodes, backend in
            nodes[1].loginStatus = 401
            nodes[0].failure = .connection
            for _ in 0..<100 {
                #expect(sign(backend) == .unauthenticated)
                nodes.advance(seconds: 1)
            }
            // After 0, 5, 15, 35 and 75 s.
            #expect(nodes.takeLog().filter { $0 == "1 auth 401" }.count == 5)
            nodes[0] = Copies.Node(realm: "restarted")
            #expect(sign(backend) == nil)
            nodes.takeLog()
            #expect(sign(backend) == nil)
            #expect(nodes.takeLog() == ["0 sign 200"])
        }
    }

    @Test(arguments: [401, 403, 429])
    func theFirstLoginAsksEachNodeOnce(status: Int) throws {
        let nodes = Copies(3, .lastGood)
        let backend = FortanixDSM(transport: nodes)
        nodes[0].loginStatus = status
        nodes[1].loginStatus = 401
        try backend.authenticate(Secret(apiKey), deadline: soon)
        #expect(sign(backend) == nil)
        let log = nodes.takeLog()
        #expect(log.suffix(2) == ["2 auth 200", "2 sign 200"] && log.filter { $0 == "1 auth 401" }.count == 1)
    }

    @Test func aKeyThatEveryNodeRefusesPausesTheLoginsAtEachOfThem() throws {
        try withCopies(3, .lastGood) { nodes, backend in
            for index in 0..<3 { nodes[index].loginStatus = 401 }
            for _ in 0..<50 { #expect(sign(backend) == .unauthenticated) }
            #expect(nodes.takeLog().filter { $0.hasSuffix("auth 401") } == ["0 auth 401", "1 auth 401", "2 auth 401"])
        }
    }

    @Test func aMissingKeyIsFoundAtAnotherNode() throws {
        try withCopies(3, .lastGood) { nodes, backend in
            nodes[0].hasKey = false
            nodes[1].hasKey = false
            #expect(sign(backend) == nil)
            nodes.takeLog()
            #expect(sign(backend) == nil)
            #expect(nodes.takeLog() == ["2 sign 200"])
            nodes[2].hasKey = false
            nodes[0].hasKey = true
            let found = try backend.listKeys(matching: KeyQuery(label: "www"), page: nil, deadline: soon)
            #expect(found.keys.map(\.name) == ["www"])
            // The session at the first node is still there.
            #expect(nodes.takeLog() == ["2 keys 200", "0 keys 200"])
        }
    }

    @Test func aKeyThatNoNodeHasChangesNeitherNodeNorSession() throws {
        try withCopies(2, .lastGood) { nodes, backend in
            for index in 0..<2 { nodes[index].hasKey = false }
            #expect(sign(backend) == .notFound)
            nodes.takeLog()
            #expect(sign(backend) == .notFound)
            #expect(nodes.takeLog() == ["0 sign 404", "1 sign 404"])
            backend.signOut(deadline: soon)
            #expect(nodes.takeLog().sorted() == ["0 terminate 204", "1 terminate 204"])
        }
    }

    @Test func theNodesOfAClusterNeedNoFurtherLogin() throws {
        try withCopies(2, .lastGood) { nodes, backend in
            nodes[1].realm = nodes[0].realm
            nodes[0].hasKey = false
            #expect(sign(backend) == nil)
            #expect(nodes.takeLog() == ["0 sign 404", "1 sign 200"])
        }
    }

    @Test func aNodeThatHangsIsNotAskedForEachMissingKey() throws {
        try withCopies(2, .lastGood) { nodes, backend in
            nodes[0].hasKey = false
            nodes[1].failure = .timedOut
            for _ in 0..<3 { #expect(sign(backend) == .notFound) }
            #expect(nodes.takeLog().filter { $0.hasPrefix("1") } == ["1 sign fails"])
        }
    }

    @Test func aChangeIsExecutedAtMostOnce() throws {
        try withCopies(3, .lastGood) { nodes, backend in
            nodes[0].hasKey = false
            #expect(throws: BackendError.self) { try backend.delete(KeyID("k"), deadline: soon) }
            #expect(nodes.takeLog() == ["0 k 404"])
            nodes[0].loginStatus = 401
            nodes[1].loss = .interrupted
            #expect(throws: BackendError.self) { try backend.delete(KeyID("k"), deadline: soon) }
            #expect(nodes.takeLog() == ["0 k 401", "0 auth 401", "1 auth 200", "1 k fails"])
        }
    }

    @Test func requestsReturnToThePrimary() throws {
        try withCopies(2, .firstHealthy) { nodes, backend in
            nodes[0].failure = .connection
            #expect(sign(backend) == nil)
            nodes[0] = Copies.Node(realm: "restarted")
            nodes.takeLog()
            #expect(sign(backend) == nil)
            #expect(nodes.takeLog() == ["1 sign 200"])
            nodes.advance(seconds: 2)
            #expect(sign(backend) == nil)
            #expect(nodes.takeLog() == ["0 sign 401", "0 auth 200", "0 sign 200"])
        }
    }

    @Test func aChangeGoesToThePrimaryAsSoonAsItIsBack() throws {
        try withCopies(2, .firstHealthy) { nodes, backend in
            nodes[0].failure = .connection
            #expect(sign(backend) == nil)
            nodes[0].failure = nil
            nodes.takeLog()
            try backend.delete(KeyID("k"), deadline: soon)
            #expect(nodes.takeLog() == ["0 k 401", "0 auth 200", "0 k 200"])
        }
    }

    @Test(arguments: [401, 403, 429])
    func aCopyDoesNotUndoWhatThePrimaryRefuses(status: Int) throws {
        try withCopies(2, .firstHealthy) { nodes, backend in
            nodes[0].hasKey = false
            #expect(sign(backend) == .notFound)
            nodes[0].loginStatus = status
            for _ in 0..<3 { #expect(sign(backend) != nil) }
            #expect(throws: BackendError.self) { try backend.authenticate(Secret(apiKey), deadline: soon) }
            #expect(nodes.takeLog().allSatisfy { $0.hasPrefix("0") })
        }
    }

    @Test func theNextCopyServesWhileThePrimaryIsDown() throws {
        try withCopies(3, .firstHealthy) { nodes, backend in
            nodes[0].failure = .connection
            nodes[1].loginStatus = 401
            #expect(sign(backend) == nil)
            nodes.takeLog()
            #expect(sign(backend) == nil)
            #expect(nodes.takeLog() == ["2 sign 200"])
            // The primary is back, and has revoked the key meanwhile.
            nodes[0] = Copies.Node(loginStatus: 401, realm: "restarted")
            nodes.advance(seconds: 4)
            for _ in 0..<3 { #expect(sign(backend) == .unauthenticated) }
            #expect(nodes.takeLog().allSatisfy { $0.hasPrefix("0") })
        }
    }
}
