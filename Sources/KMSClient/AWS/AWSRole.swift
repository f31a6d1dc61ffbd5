internal import FoundationEssentials
internal import KMSModel
internal import KMSSupport
internal import KMSTransport

/// The role of this machine or container. A service that only it reaches gives out temporary credentials for it.
final class AWSRole: AWSTemporaryCredentials {
    enum Place: Sendable {
        /// EC2's metadata service, version 2.
        case instance
        /// The path of the credentials, and what the service wants to see.
        case container(path: String, proof: AWSProof?)
    }

    let place: Place
    /// `http://ADDRESS[:PORT]`
    let address: String
    /// Made at the first request.
    private let transport = Locked<CurlTransport?>(nil)

    init(_ place: Place, at address: String) {
        self.place = place
        self.address = address
    }

    var origin: String {
        switch place {
        case .instance: "this instance's role"
        case .container: "this container's role"
        }
    }

    /// The addresses that AWS's documentation names for these services. They are link-local: what is sent there never
    /// leaves the machine, which is why plain http is enough.
    static var addresses: (instance: String, instanceIPv6: String, container: String, pod: String, podIPv6: String) {
        ("169.254.169.254", "fd00:ec2::254", "169.254.170.2", "169.254.170.23", "fd00:ec2::23")
    }

    static func options(_ address: String) -> TransportOptions {
        var options = TransportOptions(endpoint: address)
        options.allowsLoopbackHTTP = true
        let known = addresses
        options.plainAddresses = [known.instance, known.instanceIPv6, known.container, known.pod, known.podIPv6]
        // Also with https:// the service is local, and a proxy would reach that of its own machine.
        options.proxy = ProxySettings()
        return options
    }

    /// In milliseconds. The service is on this very machine, or there is none.
    private static var patience: Int { 2_000 }

    func fetch(deadline: Deadline) throws(BackendError) -> AWSAccessKey {
        let deadline = deadline.limited(toMilliseconds: AWSRole.patience)
        switch place {
        case .container(let path, let proof):
            return try key(ask(.get, path, authorization: proof?.current, deadline: deadline))
        case .instance:
            let lifetime = [(name: "X-aws-ec2-metadata-token-ttl-seconds", value: Secret("21600"))]
            let token = Secret(try ask(.put, "/latest/api/token", lifetime, deadline: deadline).body)
            let headers = [(name: "X-aws-ec2-metadata-token", value: token)]
            let folder = "/latest/meta-data/iam/security-credentials/"
            let names = try ask(.get, folder, headers, deadline: deadline).body
            let name = String(decoding: names, as: UTF8.self).split(whereSeparator: \.isNewline).first ?? ""
            guard !name.isEmpty else {
                throw BackendError(.unauthenticated, "this instance has no role; attach one that may use the keys")
            }
            return try key(ask(.get, folder + PercentCoding.encode(name.utf8), headers, deadline: deadline))
        }
    }

    private func ask(
        _ method: HTTPRequest.Method, _ path: String, _ headers: [(name: String, value: Secret)] = [],
        authorization: Secret? = nil, deadline: Deadline
    ) throws(BackendError) -> HTTPResponse {
        var request = HTTPRequest(method, path, authorization: authorization)
        request.expectsJSON = false
        if !headers.isEmpty { request.headers = RequestHeaders(headers) }
        let response: HTTPResponse
        do throws(TransportError) {
            let transport = try transport.kept { () throws(TransportError) in
                try CurlTransport(AWSRole.options(address))
            }
            response = try transport.perform(request, deadline: deadline)
        } catch {
            var failure = BackendError(error)
            failure.message = "the credentials of \(origin) cannot be fetched: \(failure.message)"
            throw failure
        }
        guard response.isSuccess else {
            let remedy =
                response.status == 404
                ? "; attach a role that may use the keys"
                : response.status == 401 ? "; is the token file readable?" : ""
            throw BackendError(
                .unauthenticated, "the credentials of \(origin): \(address)\(path) answers \(response.status)\(remedy)")
        }
        return response
    }

    private func key(_ response: consuming HTTPResponse) throws(BackendError) -> AWSAccessKey {
        var response = response
        defer { response.wipeBody() }
        let answer = try WireJSON.decode(AWSRoleCredentials.self, response, doing: "the credentials of \(origin)")
        guard let id = answer.id, let secret = answer.secret, AWSAccessKey.isID(id), !secret.isEmpty else {
            let reason = answer.message ?? answer.code ?? "the answer has none"
            throw BackendError(.unauthenticated, "the credentials of \(origin): \(reason.prefix(200))")
        }
        let end = answer.end.flatMap { Timestamp($0.filter { $0 != "-" && $0 != ":" }) }
        return AWSAccessKey(
            id: id, secret: Secret(secret), token: answer.token.flatMap { $0.isEmpty ? nil : Secret($0) },
            end: end?.seconds)
    }
}

struct AWSRoleCredentials: Decodable {
    enum CodingKeys: String, CodingKey {
        case id = "AccessKeyId"
        case secret = "SecretAccessKey"
        case token = "Token"
        case end = "Expiration"
        case code = "Code"
        case message = "Message"
    }

    var id: String?
    var secret: String?
    var token: String?
    /// `2026-01-02T03:04:05Z`
    var end: String?
    var code: String?
    var message: String?
}
