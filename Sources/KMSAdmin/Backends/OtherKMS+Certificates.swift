// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSChains
import KMSClient
import KMSModel

/// These KMSs store a chain with each key version, or no certificates at all.
extension OtherKMS {
    package func certificateName(ofKey name: String) -> String? {
        backend.administration?.storesCertificates == true ? name : nil
    }

    package func create(_ key: SobjectRequest, with certificate: SobjectRequest) throws -> (
        key: Sobject, certificate: Sobject
    ) {
        guard certificate.name == certificateName(ofKey: key.name ?? "") else {
            throw CommandFailure(
                .input, "this KMS stores a certificate under its key's name, or not at all",
                remedy: "Use the key's name for --cert-name, or omit the option.")
        }
        let created = try create(key)
        do {
            return (created, try store(certificate: certificate, replacing: false))
        } catch var failure as CommandFailure {
            failure.message += "; the key was imported, so add the certificate with `kmsctl cert import`"
            throw failure
        }
    }

    package func store(certificate request: SobjectRequest, replacing: Bool) throws -> Sobject {
        guard let name = certificateName(ofKey: request.name ?? "") else {
            throw CommandFailure(
                .refused, "kmsctl stores no certificates in this KMS",
                remedy: "Keep the certificate in a file; see the certificates setting and `cert renew --chain-file`.")
        }
        let chain = try CertificateChain(value: request.value, metadata: request.customMetadata)
        guard let key = try version(ofKey: name, for: chain) else {
            throw CommandFailure(
                .notFound, "there is no key \"\(name)\" that matches the certificate",
                remedy: "This KMS stores a certificate with its key. Check the file and the key's name.")
        }
        let (old, newest) = (try self.chain(of: key, near: name), try newestCertified(name))
        guard replacing || old == nil else {
            throw CommandFailure(
                .refused, "\"\(name)\" already has a certificate", cause: .refusal(.nameTaken), remedy: "Use --replace."
            )
        }
        let later = try versions(name).drop { $0.kid != key.kid }.dropFirst()
        try set(chain.overwriting(old), of: key)
        // A newer version's chain cannot be deleted, so it points to the current one.
        if replacing, var newest, later.contains(where: { $0.kid == newest.key.kid }) {
            newest.chain.notes.replacedBy = chain.fingerprint
            try set(newest.chain, of: newest.key)
        }
        // A standby node may still return the old certificate.
        var stored = Sobject(
            kid: nil, name: key.name, objType: .certificate, keyOps: [], enabled: true, publicOnly: false)
        (stored.value, stored.customMetadata) = (request.value, key.customMetadata)
        return stored
    }

    func set(_ chain: CertificateChain, of key: Sobject) throws {
        try administer { try $0.setCertificates(chain.der, notes: chain.notesText, of: key.keyID, deadline: deadline) }
    }

    /// Only policies restrict a renewal here.
    package func checkRenewable(key name: String, rotates: Bool) {}

    package func chain(ofKey name: String) throws -> CertificateChain? {
        let newest = try newestCertified(name)?.chain
        guard let wanted = newest?.notes.replacedBy else { return newest }
        // The history matters if a second replacement was interrupted between its two requests.
        return try newestCertified(name) { $0.history.contains { $0.fingerprint == wanted } }?.chain ?? newest
    }

    package func chains(ofKey name: String) throws -> [CertificateChain] {
        try chains(ofKey: name, maxVersions: FortanixDSM.maxPredecessors + 1)
    }

    package func allChains(ofKey name: String) throws -> [CertificateChain] {
        try chains(ofKey: name, maxVersions: .max)
    }

    private func chains(ofKey name: String, maxVersions: Int) throws -> [CertificateChain] {
        // The ID of a certificate is that of its key version, and its place in the chain.
        let certificates: [String: [Sobject]] = Dictionary(grouping: try objects(near: name)) {
            $0.keyID.text.split(separator: "/").dropLast().joined(separator: "/")
        }
        return try versions(name).reversed().prefix(maxVersions).flatMap {
            try Self.chain(in: certificates[$0.keyID.text] ?? [])?.history ?? []
        }
    }

    private func newestCertified(_ name: String, where matches: (CertificateChain) -> Bool = { _ in true }) throws -> (
        key: Sobject, chain: CertificateChain
    )? {
        for key in try versions(name).reversed() {
            if let chain = try chain(of: key, near: name), matches(chain) { return (key, chain) }
        }
        return nil
    }

    package func version(ofKey name: String, for chain: CertificateChain) throws -> Sobject? {
        try versions(name).last(where: chain.isFor) ?? existing(name).flatMap { chain.isFor($0) ? $0 : nil }
    }

    /// A version without a certificate may serve one that the KMS does not know. It is retired only with a newer one.
    package func retireVersions(ofKey name: String, grace: Int64) throws {
        let certified = try versions(name).filter { $0.keyOps.contains(.sign) }.compactMap { key in
            try chain(of: key, near: name).map { (key: key, expiry: $0.expiry) }
        }
        let expired = certified.dropLast().prefix { $0.expiry + grace < Timestamp.now.seconds }
        guard let newest = expired.last?.key else { return }
        try administer { try $0.retire(through: newest.keyID, deadline: deadline) }
    }

    /// The versions of a key, the oldest first.
    private func versions(_ name: String) throws -> [Sobject] {
        try objects(near: name).filter { $0.isPrivateKey && $0.kid?.hasPrefix(name + "/") == true }
    }

    private func chain(of key: Sobject, near name: String) throws -> CertificateChain? {
        try Self.chain(in: objects(near: name).filter { $0.kid?.hasPrefix("\(key.keyID.text)/") == true })
    }

    private static func chain(in all: [Sobject]) throws -> CertificateChain? {
        try all.first.map {
            try CertificateChain(
                value: $0.value, metadata: $0.customMetadata, candidates: all.compactMap(\.certificate))
        }
    }
}
