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
    }

    package var kind: Kind
    package var message: String
    /// What the operator can do, as sentences, if the backend knows the exact cause. It replaces the general remedy.
    package var remedy: String?
    /// The connection failed because of the configuration or of this process, such as a CA that is not trusted.
    package var isLocalFailure = false
    /// A `.notFound` concerns the API path, not an object.
    package var isUnknownRoute = false
    /// Set if another node may serve the request.
    package var refusal: NodeRefusal?
    /// The key exists, but the module cannot use this type.
    package var unsupportedType: String?
    /// The key was listed as a key pair, but the KMS has only its public key.
    package var isPublicOnly: Bool = false

    package init(_ kind: Kind, _ message: String, remedy: String? = nil) {
        self.kind = kind
        self.remedy = remedy
        self.message = message
    }

    /// The KMS cannot serve now, and the same request is likely to succeed later.
    package var isOutage: Bool { !isLocalFailure && (kind == .unavailable || kind == .timedOut || kind == .throttled) }

    /// The KMS refuses one name or key, and may still serve the others.
    package var concernsOneKey: Bool { kind == .notFound || kind == .forbidden || kind == .invalid }

    package var description: String { message }
}
