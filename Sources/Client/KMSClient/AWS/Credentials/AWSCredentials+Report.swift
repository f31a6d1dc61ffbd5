package import KMSBackend
internal import KMSModel

extension AWSKMS {
    package var loginReport: LoginReport? {
        guard let current = credentials.latest else { return nil }
        let credential = "the access key \(current.key.id) of \(current.key.owner ?? current.origin)"
        guard let fixed = current.role == nil ? current.key : current.role?.fixedKey, fixed.isTemporary else {
            return LoginReport(credential)
        }
        let expiry = fixed.end.map { " at \(Timestamp(seconds: $0).rfc3339)" } ?? ""
        return LoginReport(
            credential,
            warning: (
                "the temporary access key \(fixed.id) expires\(expiry), and the module cannot renew it",
                "Give a server a role or long-term access keys."
            ), expiry: fixed.end)
    }
}
