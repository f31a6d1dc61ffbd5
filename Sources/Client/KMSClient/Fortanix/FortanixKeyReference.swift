internal import FortanixAPI
internal import FoundationEssentials
internal import KMSBackend
internal import KMSModel

// How requests name their key.

extension SobjectDescriptor {
    init(_ key: KeyID, doing: String) throws(BackendError) {
        switch key.kind {
        case .stored:
            guard !key.text.isEmpty else { throw BackendError(.invalid, "\(doing): a key without kid") }
            self.init(kid: key.text)
        case .transient:
            guard let data = Data(base64Encoded: key.text), !data.isEmpty else {
                throw BackendError(.invalid, "\(doing): the name of a transient key is not base64")
            }
            self.init(transientKey: data)
        case .local, .placeholder:
            throw BackendError(.invalid, "\(doing): a session key of this process is not known to the KMS")
        }
    }
}

extension KeyID {
    /// An answer that names its key must name the one that was asked for.
    func check(_ kid: String?, doing: String) throws(BackendError) {
        guard kind == .stored, let kid, kid != text, kid.lowercased() != text.lowercased() else { return }
        throw BackendError(.protocolViolation, "\(doing): the KMS used key \(kid.prefix(64)) instead of \(self)")
    }

    /// The path of requests that name a stored key in their path.
    func path(doing: String) throws(BackendError) -> String {
        guard kind == .stored, !text.isEmpty else {
            throw BackendError(.unsupported, "\(doing): the KMS supports this for stored keys only")
        }
        return "/crypto/v1/keys/" + PercentCoding.encode(text.utf8)
    }
}
