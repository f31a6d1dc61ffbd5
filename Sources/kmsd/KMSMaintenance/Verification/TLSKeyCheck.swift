internal import GRDB
internal import KMSStore

/// The certificates of the server's own TLS: each belongs to its sealed key.
struct TLSKeyCheck {
    let engine: CryptoEngine
    let findings: Findings

    /// - Returns: how many there are.
    func run(in db: Database) throws -> Int {
        var count = 0
        for name in [TLSIdentityStore.Name.authority, .server] {
            let place = Salvage.Row("tls_identity", name.rawValue)
            guard let row = try TLSIdentityStore.find(name, in: db) else {
                findings.add("TLS key \(name.rawValue): it is missing", row: place)
                continue
            }
            count += 1
            do {
                let identity = try ServerIdentity(opening: row, name, by: engine)
                if try identity.key.subjectPublicKeyInfo() != identity.certificate.subjectPublicKeyInfo {
                    findings.add("TLS key \(name.rawValue): it does not belong to its certificate", row: place)
                }
            } catch {
                findings.add("TLS key \(name.rawValue): key or certificate was changed (\(error))", row: place)
            }
        }
        return count
    }
}
