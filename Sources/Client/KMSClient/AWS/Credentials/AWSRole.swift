internal import FoundationEssentials
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport

/// The role of this machine or container. A service that only it reaches gives out temporary credentials for it.
final class AWSRole: AWSTemporaryCredentials {
    enum Place: Sendable {
        /// EC2's metadata service, version 2.
        case instance
        /// The path of the credentials, and what the service wants to see.
        case container(path: String, proof: CredentialFile<Secret>?)
    }

    let place: Place
    /// `http://ADDRESS[:PORT]`
    let address: String
    private let service: TokenService

    init(_ place: Place, at address: String, _ scope: ConfigurationScope) {
        self.place = place
        self.address = address
        service = TokenService(address, nil, plainAddresses: Self.plainAddresses, transports: scope.tokenTransports)
    }

    var origin: String {
        switch place {
        case .instance: "this instance's role"
        case .container: "this container's role"
        }
    }

    var fixedKey: AWSAccessKey? { nil }
    var tokenFile: CredentialFile<Secret>? { if case .container(_, let proof) = place { proof } else { nil } }

    /// The addresses that AWS's documentation names for these services. They are link-local: what is sent there never
    /// leaves the machine, which is why plain http is enough.
    static var addresses: (instance: String, instanceIPv6: String, container: String, pod: String, podIPv6: String) {
        ("169.254.169.254", "fd00:ec2::254", "169.254.170.2", "169.254.170.23", "fd00:ec2::23")
    }

    static var plainAddresses: [String] {
        [addresses.instance, addresses.instanceIPv6, addresses.container, addresses.pod, addresses.podIPv6]
    }

    /// In milliseconds. The service is on this very machine, or there is none.
    private static var patience: Int { 2_000 }

    func fetch(deadline: Deadline) throws(BackendError) -> AWSAccessKey {
        let deadline = deadline.limited(toMilliseconds: AWSRole.patience)
        switch place {
        case .container(let path, let proof):
            proof?.reload()
            return try key(ask(.get, path, authorization: proof?.value, deadline: deadline))
        case .instance:
            let lifetime = [(name: "X-aws-ec2-metadata-token-ttl-seconds", value: Secret("21600"))]
            let token = Secret(try ask(.put, "/latest/api/token", lifetime, deadline: deadline).body)
            let headers = [(name: "X-aws-ec2-metadata-token", value: token)]
            let folder = "/latest/meta-data/iam/security-credentials/"
            let names = try ask(.get, folder, headers, deadline: deadline).body
            let name = String(decoding: names, as: UTF8.self).split(whereSeparator: \.isNewline).first ?? ""
            guard !name.isEmpty else {
                throw BackendError(
                    .unauthenticated, "this instance has no role; attach one with permission to use the keys")
            }
            return try key(
                ask(.get, folder + PercentCoding.encode(name.utf8), headers, deadline: deadline), role: String(name))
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
            response = try service.perform(request, deadline: deadline)
        } catch {
            var failure = BackendError(error)
            failure.message = "the credentials of \(origin) cannot be fetched: \(failure.message)"
            failure.remedy = "Check that the service at \(address) is running."
            if method == .put, error.kind == .timedOut {
                // The response with the token is the only one that has a hop limit.
                failure.message += "; in a container, the instance's metadata hop limit must be at least 2"
                failure.remedy =
                    "Raise the hop limit: aws ec2 modify-instance-metadata-options --instance-id ID"
                    + " --http-put-response-hop-limit 2 --http-endpoint enabled. Or give the container its own role."
            }
            throw failure
        }
        guard response.isSuccess else { throw refusal(response.status, path) }
        return response
    }

    private func refusal(_ status: Int, _ path: String) -> BackendError {
        let text = "the credentials of \(origin): \(address)\(path) returned"
        guard status < 500, status != 429 else {
            return BackendError(
                .unavailable, "\(text) \(status == 429 ? "429" : "a server error")",
                remedy: "Check the log and the load of the service at \(address).")
        }
        let remedy =
            switch (status, place) {
            case (404, _): "; attach a role with permission to use the keys"
            case (401, .container): "; is the token file readable?"
            case (403, .instance): "; is the instance's metadata service enabled?"
            default: ""
            }
        return BackendError(.unauthenticated, "\(text) \(status)\(remedy)")
    }

    /// - Parameter role: the role's name, if the response does not contain it.
    private func key(_ response: consuming HTTPResponse, role: String? = nil) throws(BackendError) -> AWSAccessKey {
        var response = response
        defer { response.wipeBody() }
        let answer = try WireJSON.decode(AWSRoleCredentials.self, response, doing: "the credentials of \(origin)")
        guard let id = answer.id, let secret = answer.secret, AWSAccessKey.isID(id), !secret.isEmpty else {
            let reason = answer.message ?? answer.code ?? "the response contains no credentials"
            throw BackendError(.unauthenticated, "the credentials of \(origin): \(reason.prefix(200))")
        }
        let owner = (role ?? answer.role).map { "\(origin) \($0.prefix(200))" }
        return AWSAccessKey(
            id: id, secret: Secret(secret), token: answer.token.flatMap { $0.isEmpty ? nil : Secret($0) },
            end: answer.end.flatMap(AWSAccessKey.expiry), owner: owner)
    }
}

struct AWSRoleCredentials: Decodable {
    enum CodingKeys: String, CodingKey {
        case id = "AccessKeyId"
        case secret = "SecretAccessKey"
        case token = "Token"
        case end = "Expiration"
        case role = "RoleArn"
        case code = "Code"
        case message = "Message"
    }

    var id: String?
    var secret: String?
    var token: String?
    /// `2026-01-02T03:04:05Z`
    var end: String?
    var role: String?
    var code: String?
    var message: String?
}
