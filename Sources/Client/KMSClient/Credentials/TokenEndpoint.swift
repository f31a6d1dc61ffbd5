// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport

/// A URL that issues access tokens: an OAuth 2.0 token endpoint, or a metadata service. Redirects are not followed.
final class TokenEndpoint: Sendable {
    /// Without the query, which may contain a secret.
    let url: String
    private let path: String
    private let service: TokenService

    /// - Parameters:
    ///   - mayBeLocal: allows http:// to loopback and link-local addresses, which never goes through a proxy.
    ///   - mayBePrivate: also allows the addresses of RFC 1918, where App Service can have its identity endpoint.
    ///   - transient: statuses that are retried beside 429 and 5xx.
    init(
        _ address: String, _ slot: Configuration.Slot, mayBeLocal: Bool = false, mayBePrivate: Bool = false,
        transient: [Int] = []
    ) throws(CredentialError) {
        let base = address.prefix { $0 != "?" }
        let host = base.drop { $0 != "/" }.dropFirst(2).prefix { $0 != "/" && $0 != ":" }
        let numbers = host.split(separator: ".", omittingEmptySubsequences: false)
        let networks = ["169.254."] + (mayBePrivate ? ["10.", "192.168."] + (16...31).map { "172.\($0)." } : [])
        let isLocal =
            networks.contains { host.hasPrefix($0) } && numbers.count == 4
            && numbers.allSatisfy { UInt8($0)?.description == String($0) }
        let plain = mayBeLocal && (isLocal || host == "metadata.google.internal") ? [String(host)] : []
        // The path may contain an @, as that of a service account does.
        let pathStart =
            base.indices.filter { base[$0] == "/" }.dropFirst(Array(base.utf8).offset(of: "://") == nil ? 0 : 2).first
            ?? base.endIndex
        let parsed: EndpointURL
        do throws(EndpointURL.Failure) {
            parsed = try EndpointURL(String(base[..<pathStart]), allowsLoopbackHTTP: mayBeLocal, plainAddresses: plain)
        } catch {
            throw CredentialError("has an invalid URL: \(error.reason)")
        }
        guard Secret(address).isToken else { throw CredentialError("has a URL with spaces or control characters") }
        url = parsed.text + base[pathStart...]
        path = (pathStart == base.endIndex ? "/" : "") + address[pathStart...]
        service = TokenService(parsed.text, slot, plainAddresses: mayBeLocal ? plain : nil) {
            transient.contains($0.status) ? 503 : nil
        }
    }

    func post(
        _ fields: [(String, String)], secrets: [(String, Secret)], authorization: Secret? = nil, deadline: Deadline
    ) throws(BackendError) -> AccessToken {
        var request = TokenService.post(path, fields, secrets: secrets, accept: "application/json")
        request.authorization = authorization.map { Authorization($0) }
        defer { request.wipeBody() }
        return try token(in: send(request, hiding: secrets.map(\.1) + (authorization.map { [$0] } ?? []), deadline))
    }

    func post(json: JSONText, bearer: Secret, deadline: Deadline) throws(BackendError) -> AccessToken {
        let request = HTTPRequest(
            .post, path, authorization: Secret(joining: [Secret("Bearer "), bearer]), body: json.finish())
        return try token(in: send(request, hiding: [bearer], deadline))
    }

    /// Returns the body of the response.
    func get(headers: [(name: String, value: Secret)], deadline: Deadline) throws(BackendError) -> Secret {
        var request = HTTPRequest(.get, path)
        request.headers = RequestHeaders(headers)
        request.expectsJSON = false
        return try send(request, hiding: headers.filter { !$0.name.hasPrefix("Metadata") }.map(\.value), deadline)
    }

    func token(in body: Secret) throws(BackendError) -> AccessToken {
        guard let token = (try? body.json(as: TokenResponse.self))?.token else {
            throw BackendError(.unavailable, "login: the response of \(url) contains no access token", remedy: remedy)
        }
        return token
    }

    private var remedy: String { "Check that this machine can reach the token endpoint \(url)." }

    private func send(_ request: HTTPRequest, hiding secrets: [Secret], _ deadline: Deadline) throws(BackendError)
        -> Secret
    {
        var response: HTTPResponse
        do throws(TransportError) {
            response = try service.perform(request, deadline: deadline)
        } catch {
            var failure = BackendError(error)
            // For a protocol violation, kmsctl would suspect the endpoint of the KMS.
            if failure.kind == .protocolViolation { failure.kind = .unavailable }
            (failure.message, failure.remedy) = ("login: \(failure.message)", remedy)
            throw failure
        }
        if response.isSuccess { return Secret(copying: &response.body) }
        defer { response.wipeBody() }
        var text = response.text(message: (try? Secret(response.body).json(as: TokenError.self))?.text)
        if secrets.contains(where: { $0.isQuoted(in: text) }) {
            text = "(not shown: the response contains the credential)"
        }
        let message = "login at \(url): \(response.status) \(text)"
        let isRefusal = (400..<500).contains(response.status) && ![408, 429].contains(response.status)
        throw isRefusal ? BackendError(.unauthenticated, message) : BackendError(.unavailable, message, remedy: remedy)
    }
}

/// RFC 6749 section 5.1, with the spellings of Azure's managed identity and Google's impersonation.
private struct TokenResponse: Decodable {
    var access_token: SecretField?
    var accessToken: SecretField?
    var expires_in: IntegerField?
    var expires_on: IntegerField?
    var expireTime: String?

    var token: AccessToken? {
        guard let value = (access_token ?? accessToken)?.value, value.isToken else { return nil }
        let end = expires_on?.value ?? expireTime.flatMap(Timestamp.init(iso8601:))?.seconds
        let seconds = expires_in?.value ?? end.map { max(0, $0) - Timestamp.now.seconds } ?? 0
        // With a wrong clock the token may seem expired. It is then used until the KMS rejects it.
        return AccessToken(value: value, seconds: Int(clamping: max(0, seconds)), isIssued: true)
    }
}

/// RFC 6749 section 5.2.
private struct TokenError: Decodable {
    var error: String
    var error_description: String?

    var text: String { error + (error_description.map { ": \($0)" } ?? "") }
}

extension Secret {
    func json<Value: Decodable>(as type: Value.Type) throws -> Value {
        var data = Data(self)
        defer { data.wipe() }
        return try JSONDecoder().decode(type, from: data)
    }
}
