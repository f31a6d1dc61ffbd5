import CommandSupport
import FortanixAPI
import KMSChains
import KMSClient
import KMSModel
import OpenSSLCrypto

/// These KMSs keep certificates with their key and under its name, or none at all.
extension OtherKMS {
    package func servedObject(_ name: String) throws -> Sobject {
        try key(try certificate(of: name, among: objects(near: name))?.name ?? name, near: name)
    }

    /// That of the latest version that has one: a rotation makes a version without, and the site must go on.
    ///
    /// - Parameter name: of a key, or the id of one version.
    private func certificate(of name: String, among objects: [Sobject]) -> Sobject? {
        // Those of issuers have no id.
        let leaves = objects.filter {
            $0.objType == .certificate && $0.customMetadata?[PKCS11Metadata.id] != nil
                && ($0.ownerName == name || $0.kid?.hasPrefix("\(name)/") == true)
        }
        // After a rollback, an older version has the current one.
        let current = try? chain(ofKey: name)
        return leaves.last { $0.certificate?.der == current?.leaf.der } ?? leaves.last
    }

    package func certificateObjects(_ name: String) throws -> [Sobject] {
        let all = try objects(near: name)
        guard let own = certificate(of: name, among: all), let name = own.name else {
            // A certificate would not help a key that cannot leave the KMS.
            if let key = try? key(name) { try checkExportable(key, name) }
            throw CommandFailure(
                .notFound, "the KMS has no certificate for the key \"\(name)\"",
                remedy: "Store a certificate with the key, and use the key's name as the certificate name.")
        }
        let context = try ToolContext.get()
        let issuers = all.filter { $0.name?.hasPrefix("\(name) issuer ") ?? false }
        // Clients have the root themselves.
        return [own] + issuers.filter { $0.rootCertificate(in: context) == nil }
    }

    package func allCertificates() throws -> [Sobject] { try objects().filter { $0.objType == .certificate } }

    package var remedies: Remedies { slot.remedies }

    /// The nodes of OpenBao and AWS KMS share their data.
    package var isAtFallbackNode: Bool { false }

    package var chainRemedy: String { "store the whole chain with the key" }

    package func sees(group: String?) throws -> Bool { try seesAnyObject() }
}
