// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto
import TestSupport

/// The transport of an `AdminClient`. It looks up, lists and exports its objects, and signs with them. A test scripts the
/// other responses. Only one thread uses it.
final class ScriptedKMS: HTTPTransport, @unchecked Sendable {
    let counters = Counters()
    var objects: [Sobject] = []
    /// The key material by the object's ID.
    var keys: [String?: PrivateKey] = [:]
    private(set) var requests: [HTTPRequest] = []
    private var scripts: [String: [HTTPResponse]] = [:]
    private static let options = Result { try ConnectionOptions.parse(["--json"]) }

    init(isKmsd: Bool = true) throws {
        let version = VersionResponse(version: "4", apiVersion: "v1", serverMode: "", product: isKmsd ? "kmsd" : "")
        try script("GET /sys/v1/version", version)
    }

    /// The client of a user who has logged in.
    func client() throws -> AdminClient {
        var slot = Configuration.Slot()
        slot.endpoints = ["https://kms.example.com"]
        var target = try SavedConnection(slot).target(key: Secret(""), proxy: ProxySettings())
        target.credential = .user(
            UserSession(endpoint: slot.endpoints[0], caFile: nil, user: "a@b", userID: "1", acctID: "", accessToken: "")
        )
        return try AdminClient.connect(to: target, Self.options.get(), transport: self)
    }

    /// The client of an app, whose login the test has scripted.
    func appClient() throws -> AdminClient {
        var slot = Configuration.Slot()
        slot.endpoints = ["https://kms.example.com"]
        let target = try SavedConnection(slot).target(key: Secret("key"), proxy: ProxySettings())
        return try AdminClient.connect(to: target, Self.options.get(), transport: self)
    }

    // MARK: Objects

    /// Adds a P-256 key whose ID is its name.
    @discardableResult
    func addKey(_ name: String, _ material: PrivateKey? = nil, replacing old: String? = nil) throws -> PrivateKey {
        let key = try material ?? PrivateKey.p256()
        var object = Sobject(kid: name, name: name, objType: .ec, keyOps: [.sign, .export])
        object.ellipticCurve = .nistP256
        object.pubKey = Data(try key.subjectPublicKeyInfo())
        keys[name] = key
        add(object, replacing: old)
        return key
    }

    func addCertificate(_ name: String, _ chain: CertificateChain, replacing old: String? = nil) {
        var object = Sobject(kid: name, name: name, objType: .certificate, keyOps: [.verify])
        object.value = chain.material().value
        object.customMetadata = chain.material().customMetadata
        add(object, replacing: old)
    }

    func addRenewerRecord(by creator: Creator) throws {
        let record = RenewerRecord(
            host: "renewer", thumbprint: String(repeating: "t", count: 43), acmeServer: "", usesDNS: false,
            httpPort: 80, importedKeys: nil)
        var object = Sobject(kid: "\(objects.count)", name: "web-renewer", objType: .opaque, keyOps: [])
        object.customMetadata = [RenewerRecord.field: try Output.compact(record)]
        object.creator = creator
        add(object, replacing: nil)
    }

    private func add(_ object: Sobject, replacing old: String?) {
        var object = object
        object.groupID = "web"
        object.links = ObjectLinks()
        object.links?.replaced = old
        objects.append(object)
        if let old { change(old) { $0.links?.replacement = object.kid } }
    }

    func change(_ name: String, _ body: (inout Sobject) -> Void) {
        for index in objects.indices where objects[index].name == name { body(&objects[index]) }
    }

    // MARK: Requests

    /// Queues a response for a method and a path. The last one repeats.
    func script(_ route: String, status: Int = 200, text: String = "") {
        scripts[route, default: []].append(HTTPResponse(status: status, contentType: "", body: Array(text.utf8)))
    }

    func script(_ route: String, _ value: some Encodable) throws { script(route, text: try Output.compact(value)) }

    /// The method and path of each request that would change something, or export a key.
    var changes: [String] {
        requests.filter { $0.method != .get }.map(Self.route).filter { !$0.contains("/info") && !$0.contains("/sign") }
    }

    func body<Body: Decodable>(of route: String, as type: Body.Type) throws -> Body {
        try JSONDecoder().decode(type, from: Data(requests.last { Self.route($0) == route }?.body ?? []))
    }

    private static func route(_ request: HTTPRequest) -> String {
        request.method.rawValue + " " + request.path.prefix { $0 != "?" }
    }

    func perform(_ request: HTTPRequest, deadline: Deadline) -> HTTPResponse {
        requests.append(request)
        let route = Self.route(request)
        if let queue = scripts[route] {
            if queue.count > 1 { scripts[route]?.removeFirst() }
            return queue[0]
        }
        guard let value = try? result(of: route, request.path), let text = try? Output.compact(value) else {
            return HTTPResponse(status: 404, contentType: "", body: Array("it does not exist".utf8))
        }
        return HTTPResponse(status: 200, contentType: "application/json", body: Array(text.utf8))
    }

    private func result(of route: String, _ path: String) throws -> (any Encodable)? {
        switch route {
        case "GET /crypto/v1/keys":
            return objects.filter { !path.contains("obj_type=") || path.contains("obj_type=" + $0.objType.rawValue) }
        case "POST /crypto/v1/keys/info":
            return try object(body(of: route, as: SobjectDescriptor.self))
        case "POST /crypto/v1/keys/export":
            var key = try object(body(of: route, as: SobjectDescriptor.self))
            guard key?.keyOps.contains(.export) == true, let material = try keys[key?.kid]?.der() else { return nil }
            key?.value = material.withBytes { Data($0) }
            return key
        case "POST /crypto/v1/sign":
            let request = try body(of: route, as: SignRequest.self)
            guard let key = keys[request.key?.kid], let digest = request.hash, let hash = request.hashAlg else {
                return nil
            }
            return SignResponse(kid: nil, signature: Data(try key.sign(Array(digest), algorithm: .ecdsa(hash))))
        default: return nil
        }
    }

    private func object(_ descriptor: SobjectDescriptor) -> Sobject? {
        objects.first { $0.kid == descriptor.kid || $0.name == descriptor.name }
    }
}

extension PrivateKey {
    /// A self-signed chain for 90 days that began `age` days ago.
    func chain(age: Int64 = 1, names: [String] = ["www.example.com"]) throws -> CertificateChain {
        let start = Timestamp(seconds: Timestamp.now.seconds - age * day)
        return try CertificateChain(certificate(from: start, names: names), candidates: [])
    }

    static func p256() throws -> PrivateKey { try generateEC(.nistP256, in: TestContext.get()) }
}
