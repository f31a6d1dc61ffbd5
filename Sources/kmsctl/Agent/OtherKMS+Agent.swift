import FortanixAPI
import KMSModel
import OpenSSLCrypto

/// These KMSs keep certificates with their key and under its name, or none at all.
extension OtherKMS: AgentKMS {
    func usableKey(_ name: String) throws -> Sobject {
        let key = try usableObject(name)
        guard key.keyOps.contains(.export) else {
            throw AgentFailure(
                .refused, "\"\(name)\" is not exportable",
                remedy:
                    "Make it exportable with the KMS's own tool, if that KMS gives out keys. Or leave it in the KMS:"
                    + " with the PKCS#11 module NGINX uses it there.")
        }
        return key
    }

    /// A key without a certificate is no absence: each rotation makes one, and the site must not go dark for it.
    func certificateObjects(_ name: String) throws -> [Sobject] {
        let all = try objects(near: name).filter { $0.objType == .certificate }
        guard let own = all.first(where: { $0.name == name }) else {
            throw AgentFailure(
                .notFound, "the KMS has no certificate with a key \"\(name)\"",
                remedy: "Give the key's name for the certificate, too, and store one with the key's latest version.")
        }
        let context = try ToolContext.get()
        let issuers = all.filter { $0.name?.hasPrefix("\(name) issuer ") ?? false }
        // Clients have the root themselves.
        return [own] + issuers.filter { $0.rootCertificate(in: context) == nil }
    }

    func allCertificates() throws -> [Sobject] { try objects().filter { $0.objType == .certificate } }

    var chainRemedy: String { "store the whole chain with the key" }

    func sees(group: String?) throws -> Bool { try !objects().isEmpty }
}
