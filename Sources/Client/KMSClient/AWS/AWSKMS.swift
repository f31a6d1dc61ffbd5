package import KMSBackend
internal import KMSModel
package import KMSSupport
package import KMSTransport
internal import OpenSSLCrypto

/// AWS KMS. Every request is signed with an access key; there is no session.
package final class AWSKMS: Backend {
    let transport: any HTTPTransport
    let region: String
    let credentials: AWSCredentials
    /// What kind of key each is, once it was seen: an ECDSA digest must have the curve's length.
    let specs = Locked<[String: AWSKeySpec]>([:])
    let listing = Locked(Listing())
    let labels = AWSLabels()
    let recent = AWSRecentChanges()
    let guests = AWSGuests()
    /// For the import of keys.
    let context = Locked<LibraryContext?>(nil)
    /// How long AWS waits before it deletes a key.
    let deletionDays: Int
    /// The setting `read_tags`; nil if it is not set.
    let readsTags: Bool?
    /// Whether a new process will read the tags of a new key.
    let showsTags: Bool
    /// The setting `key_group`.
    let keyGroup: String?
    /// The `KeyId` that the login describes. With a PIN, libp11 logs in a second time, which doubles these requests.
    private let loginKey: String

    /// - Parameter keys: the slot's setting `keys`.
    package init(transport: any HTTPTransport, settings: AWSSettings, keys: [String] = []) {
        let first = keys.first.flatMap { try? AWSKeyQuery(entry: $0, region: settings.region) }
        loginKey = first?.keyIDs.first ?? "alias/kms-pkcs11-login-check"
        readsTags = settings.readsTags
        showsTags = settings.readsTags ?? keys.isEmpty
        keyGroup = settings.keyGroup
        self.transport = transport
        region = settings.region
        deletionDays = settings.deletionDays
        credentials = AWSCredentials(settings.source)
    }

    package var capabilities: Capabilities {
        [
            .signRSAPKCS1, .signRSAPSS, .signECDSA, .signEdDSA, .mldsa, .hmac, .decryptRSAOAEP, .generateRSA,
            .generateEC,
            .generateEdwards, .generateSecret, .importKeys, .agreeEC, .noVersions,
        ]
    }

    /// Any response but one about the credentials shows that they are good. The request is one that a policy for a single key
    /// does not deny: for an alias that does not exist, AWS responds with NotFoundException whatever the policy says.
    package func authenticate(_ credential: Secret, deadline: Deadline) throws(BackendError) {
        let new = try credentials.find(credential, deadline: deadline)
        transport.counters.count(.logins)
        let request = AWSCall("DescribeKey", doing: "login", key: loginKey)
        do throws(BackendError) {
            _ = try call(request, as: AWSKeyAnswer.self, signedWith: new, deadline: deadline) { _ in }
        } catch {
            if error.kind == .unauthenticated { transport.counters.count(.refusedLogins) }
            guard error.kind == .forbidden || error.kind == .notFound else { throw error }
        }
        credentials.set(new)
    }

    package func checkForm(of credential: Secret) throws(BackendError) { _ = try AWSAccessKey(credential) }

    package func reloadCredentialFiles() { credentials.reloadFiles() }

    package func signOut(deadline: Deadline) { credentials.set(nil) }

    /// AWS answers anything to a request without a signature; that it does is enough.
    package func health(deadline: Deadline) throws(BackendError) {
        let response = try send(AWS.healthRequest, deadline: deadline)
        guard response.status < 500 else {
            throw BackendError(.unavailable, "health check: \(response.status)")
        }
    }

    package func keepReady(deadline: Deadline) throws(BackendError) -> Int? {
        try health(deadline: deadline)
        _ = try credentials.current(deadline: deadline, leadSeconds: 60)
        return nil
    }

    // MARK: Requests

    /// One operation of the API. Credentials of a role that AWS no longer takes are replaced, once.
    ///
    /// - Parameter fill: writes the fields of the request.
    func call<Answer: Decodable>(
        _ call: AWSCall, as type: Answer.Type, deadline: Deadline, _ fill: (inout JSONText) -> Void
    ) throws(BackendError) -> Answer {
        let current = try credentials.current(deadline: deadline)
        do throws(BackendError) {
            return try self.call(call, as: type, signedWith: current, deadline: deadline, fill)
        } catch {
            guard error.kind == .unauthenticated,
                let next = try credentials.replacement(of: current, deadline: deadline)
            else { throw error }
            return try self.call(call, as: type, signedWith: next, deadline: deadline, fill)
        }
    }

    private func call<Answer: Decodable>(
        _ call: AWSCall, as type: Answer.Type, signedWith credential: AWSCredentials.Current, deadline: Deadline,
        _ fill: (inout JSONText) -> Void
    ) throws(BackendError) -> Answer {
        var body = JSONText(reserving: 512)
        if let key = call.key { body.add("KeyId", key) }
        fill(&body)
        var request = HTTPRequest(.post, "/", body: (consume body).finish(), isRepeatable: call.isRepeatable)
        defer { request.wipeBody() }
        request.verifiesRefusal = true
        request.headers = credential.key.headers(for: call.operation, region: region)
        let retried = call.retriedErrors + (call.key.map(recent.staleErrors) ?? [])
        var response = try send(request, deadline: deadline) { failure in
            retried.contains(failure.type) || (call.isLookup && failure.kind == .throttled)
        }
        defer { response.wipeBody() }
        guard response.isSuccess else {
            var error = BackendError(
                response, aws: call.doing, region: region, origin: credential.origin,
                secrets: call.secrets + credential.key.secrets)
            error.retryAfterSeconds = response.retryAfterSeconds
            error.remedy = AWSFailure(response)?.exactRemedy(operation: call.operation)
            throw error
        }
        // Some operations answer nothing at all.
        if let nothing = AWSNothing() as? Answer { return nothing }
        return try WireJSON.decode(type, response, doing: call.doing)
    }

    /// Retries until the deadline while AWS refuses the request with an error that `isRetried` accepts.
    private func send(
        _ request: HTTPRequest, deadline: Deadline, isRetried: (AWSFailure) -> Bool
    ) throws(BackendError) -> HTTPResponse {
        var schedule = RetrySchedule()
        var response = try send(request, deadline: deadline)
        while let failure = AWSFailure(response),
            let wait = schedule.wait(isAllowed: isRetried(failure), before: deadline)
        {
            Gate.pause(milliseconds: wait)
            do throws(BackendError) {
                response = try send(request, deadline: deadline)
            } catch {
                // The last refusal says more than the timeout, unless the request may have taken effect.
                guard error.kind == .timedOut, request.isRepeatable else { throw error }
                break
            }
        }
        return response
    }

    private func send(_ request: HTTPRequest, deadline: Deadline) throws(BackendError) -> HTTPResponse {
        do throws(TransportError) {
            return try transport.perform(request, deadline: deadline)
        } catch {
            var failure = BackendError(error)
            if error.kind == .resolution { failure.message += "; is there a region \(region)?" }
            throw failure
        }
    }
}

/// Of an operation whose answer does not matter.
struct AWSNothing: Decodable {}

/// An operation, and what is said about it.
struct AWSCall {
    var operation: String
    /// What is asked of the KMS, for messages.
    var doing: String
    /// The field `KeyId`, if the operation has one.
    var key: String?
    /// Types of errors after which the call is retried until its deadline.
    var retriedErrors: [String] = []
    /// Whether the call may be made again when its fate is unknown.
    var isRepeatable = true
    /// What an error answer might repeat and must not be quoted for.
    var secrets: [Secret] = []

    init(_ operation: String, doing: String, key: String? = nil, isRepeatable: Bool = true, secrets: [Secret] = []) {
        self.key = key
        self.operation = operation
        self.doing = doing
        self.isRepeatable = isRepeatable
        self.secrets = secrets
    }

    /// A program does not start without these calls, so they are retried until the deadline while AWS throttles them.
    var isLookup: Bool { operation == "DescribeKey" || operation == "GetPublicKey" || operation.hasPrefix("List") }
}
