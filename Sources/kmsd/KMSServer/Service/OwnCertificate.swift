internal import FoundationEssentials
internal import KMSStore
internal import KMSSupport
internal import Logging
internal import NIOSSL

/// The server certificate from the data directory. Its CA issues another one 60 days before its end, when it shall have
/// other names, and when it is not yet valid. The key stays the same.
struct OwnCertificate {
    let core: KMSCore
    /// The setting `tls.names`; empty: the names that `kmsd init` was given.
    let names: [String]
    let logger: Logger

    func served() async throws -> ServedCertificate {
        let (identity, issuer) = try await current()
        // Clients get a renewed CA certificate from the handshake, which works even after their copy has expired.
        let chain: [ServerIdentity] = issuer.isRenewed ? [identity, issuer.identity] : [identity]
        return ServedCertificate(
            chain: try chain.map { try NIOSSLCertificate(bytes: $0.certificate.der, format: .der) },
            key: try ServedCertificate.key(identity.key.pkcs8()), end: identity.end,
            // It would have been renewed otherwise.
            remedy: "kmsd cannot renew its CA; see the warning before this one")
    }

    static func serverNames(chosen: [String], stored: some Collection<UInt8>) -> ServerNames {
        guard chosen.isEmpty else { return ServerNames(chosen) }
        return ServerNames(String(decoding: stored, as: UTF8.self).split(separator: "\n").map(String.init))
    }

    private func current() async throws -> (ServerIdentity, CertificateAuthority) {
        let engine = core.engine
        let (server, authority, hosts) = try await core.pool.read { db in
            (
                try TLSIdentityStore.find(.server, in: db), try TLSIdentityStore.find(.authority, in: db),
                try SettingStore.value(.hosts, in: db)
            )
        }
        guard let server, let authority, let hosts else {
            throw StartError(
                "the data directory has no certificate for TLS; start with --tls-certificate and --tls-key")
        }
        let identity = try ServerIdentity(opening: server, .server, by: engine)
        let issuer = CertificateAuthority(try ServerIdentity(opening: authority, .authority, by: engine))
        let names = Self.serverNames(chosen: names, stored: hosts)
        let soon = min(Date.now.addingTimeInterval(60 * 86_400), issuer.identity.end)
        guard identity.end < soon || identity.isNotYetValid || !names.areThose(of: identity) else {
            return (identity, issuer)
        }
        let renewed = try issuer.issue(for: names, existingKey: identity.key)
        let row = try renewed.sealed(.server, by: engine)
        do {
            try await core.pool.write { db in try TLSIdentityStore.set(.server, row, in: db) }
        } catch {
            // It serves as well as a stored one, and the next start makes another.
            logger.warning("cannot store the renewed server certificate", metadata: ["reason": "\(error)"])
        }
        logger.notice(
            "renewed the server certificate",
            metadata: [
                "until": "\(renewed.end)", "names": "\(names.all.joined(separator: " "))",
            ])
        return (renewed, issuer)
    }
}
