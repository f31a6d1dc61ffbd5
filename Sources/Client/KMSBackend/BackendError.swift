package import KMSTransport

/// Why a KMS did not do what it was asked. `message` is the KMS's or the transport's own sentence, for the log.
package struct BackendError: Error, Sendable, CustomStringConvertible {
    package enum Kind: Sendable {
        /// No credential, a wrong one, or a session that could not be renewed.
        case unauthenticated
        /// The credential may not do this.
        case forbidden
        case notFound
        case conflict
        /// The KMS refuses the request's content.
        case invalid
        /// More data than the KMS takes in one request.
        case tooLong
        case throttled
        /// No connection, or the KMS says that it cannot serve.
        case unavailable
        case timedOut
        /// An answer that makes no sense: not JSON, fields missing, wrong lengths.
        case protocolViolation
        /// This KMS cannot do it.
        case unsupported
        /// This process cannot have the memory that request or answer need.
        case noMemory
        /// The caller gave up before the request was sent.
        case cancelled
    }

    /// The exact reason, if the backend knows more than the kind.
    package enum Cause: Sendable, Equatable {
        /// The connection failed because of the configuration or of this process, such as an untrusted CA.
        case localFailure
        /// The server lacks the API path, not an object.
        case unknownRoute
        /// The response names the role, scope, firewall or other rule that denies the request.
        case accessRule
        case invalidKeyName, keyDisabled
        /// The key exists, but its state or its dates forbid the request.
        case keyState
        /// The key was listed as a key pair, but the KMS has only its public key.
        case publicKeyOnly
        case unsupportedType(String)
        case invalidSignature, wrongChecksum
        /// The request needs a quorum's approval, and the caller does not wait for that.
        case approvalRequired
        /// The caller has waited for an approval in vain.
        case notApproved
        /// The KMS no longer has the state of a multi-part operation.
        case operationEnded
    }

    /// What is known of a change that got no response.
    package enum Delivery: Sendable {
        case unknown
        case notSent
        /// A kept connection has ended without a byte of the response. Most likely the server had just closed it.
        case connectionClosed
    }

    package var kind: Kind
    package var cause: Cause?
    package var message: String
    package var delivery: Delivery = .unknown
    /// What the operator can do, as sentences, if the backend knows the exact cause. It replaces the general remedy.
    package var remedy: String?
    /// Set if another node may serve the request.
    package var refusal: NodeRefusal?
    package var tlsFailure: TLSFailure?
    /// The response's Retry-After, in seconds.
    package var retryAfterSeconds: Int?

    package init(_ kind: Kind, _ message: String, cause: Cause? = nil, remedy: String? = nil) {
        self.cause = cause
        self.kind = kind
        self.remedy = remedy
        self.message = message
    }

    /// The KMS cannot serve now, and the same request is likely to succeed later.
    package var isOutage: Bool { cause != .localFailure && lacksVerdict }

    /// A failure that cannot be a refusal. kmsd also throttles the logins of a credential that it keeps rejecting.
    package var allowsFallback: Bool { lacksVerdict && refusal == nil }

    /// The KMS has neither served nor refused the request.
    package var lacksVerdict: Bool {
        kind == .unavailable || kind == .timedOut || kind == .throttled || kind == .protocolViolation
    }

    /// The KMS refuses one name or key, and may still serve the others.
    package var concernsOneKey: Bool { kind == .notFound || kind == .forbidden || kind == .invalid }

    package var description: String { message }
}
