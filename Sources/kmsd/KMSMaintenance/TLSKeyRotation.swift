// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import GRDB
package import KMSStore
internal import OpenSSLCrypto

/// `kmsd rotate-tls-key`: a new key for the built-in server certificate, in a data directory that nobody serves.
package enum TLSKeyRotation {
    /// - Returns: the SHA-256 hash of the new public key, in base64.
    package static func run(in directory: DataDirectory, masterKey: MasterKeySource, tell: (String) -> Void = { _ in })
        throws -> String
    {
        try directory.checkModes()
        let lock = try directory.lock()
        defer { lock.release() }
        let store = try DataStore.open(directory, masterKey: masterKey, tell: tell)
        defer { try? store.pool.close() }
        do {
            return try store.change(tell: tell) { db in try replace(with: store.keys, in: db) }
        } catch let error as DatabaseError {
            throw StartError(cannotWrite: "the database", error, at: directory.databaseFile)
        }
    }

    private static func replace(with keys: StoreKeys, in db: Database) throws -> String {
        guard let authority = try TLSIdentityStore.find(.authority, in: db) else {
            throw StartError("the data directory has no CA; replace the files of tls.certificate and tls.key instead")
        }
        var issuer = CertificateAuthority(try ServerIdentity(opening: authority, .authority, by: keys.engine))
        if let renewed = try issuer.renewedIfDue() {
            try keys.chain.append([try renewed.store(by: keys.engine, in: db)], in: db)
            issuer = renewed
        }
        // Only the server knows `tls.names`. It certifies this key for the right names when it starts.
        let server = try issuer.issue(for: ServerNames([]))
        try TLSIdentityStore.set(.server, try server.sealed(.server, by: keys.engine), in: db)
        try Revocations.note(.tlsKey, "", in: db)
        try keys.chain.append([AuditEvent(system: "The key of the server certificate was replaced")], in: db)
        let hash = try Digest.hash(try server.key.subjectPublicKeyInfo(), .sha256, in: keys.engine.context)
        return Data(hash).base64EncodedString()
    }
}
