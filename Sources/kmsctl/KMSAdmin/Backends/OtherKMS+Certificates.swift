// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSChains
import KMSClient
import KMSModel
import OpenSSLCrypto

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
        var chain = try CertificateChain(value: request.value, metadata: request.customMetadata)
        if let obstacle = obstacle(toStoring: chain) { throw obstacle }
        if chain.notes.site != nil { chain.notes.storedAt = UInt32(clamping: Timestamp.now.seconds) }
        guard let key = try version(ofKey: name, for: chain) else {
            throw CommandFailure(
                .notFound, "there is no key \"\(name)\" that matches the certificate",
                remedy: "This KMS stores a certificate with its key. Check the file and the key's name.")
        }
        let known = try chainsByVersion(name)
        let old = try known.current() == nil ? nil : known.chain(of: key)
        let newest = try known.newestCertified()
        guard replacing || old == nil else {
            throw CommandFailure(
                .refused, "\"\(name)\" already has a certificate", cause: .refusal(.nameTaken), remedy: "Use --replace."
            )
        }
        let later = known.versions.drop { $0.kid != key.kid }.dropFirst()
        try set(chain.overwriting(old), of: key)
        // A newer version's chain cannot be deleted, so it points to the current one.
        if try replacing || known.current() == nil, var newest, later.contains(where: { $0.kid == newest.key.kid }) {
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

    package func chain(ofKey name: String) throws -> CertificateChain? { try chainsByVersion(name).current() }

    package func chains(ofKey name: String) throws -> [CertificateChain] {
        try chains(ofKey: name, maxVersions: FortanixDSM.maxPredecessors + 1)
    }

    package func allChains(ofKey name: String) throws -> [CertificateChain] {
        try chains(ofKey: name, maxVersions: .max)
    }

    private func chains(ofKey name: String, maxVersions: Int) throws -> [CertificateChain] {
        let known = try chainsByVersion(name)
        return try known.versions.reversed().prefix(maxVersions).flatMap {
            try known.chain(of: $0)?.history ?? []
        }
    }

    package func deleteChain(ofKey name: String) throws {
        guard var newest = try chainsByVersion(name).newestCertified() else { return }
        newest.chain.notes.replacedBy = VersionChains.nothing
        try set(newest.chain, of: newest.key)
    }

    /// Takes a soft-deleted key's site out of all lists, or brings it back. A chain that is damaged stays as it is.
    func markChain(ofKey name: String, isDeleted: Bool) throws {
        guard storesChains, case let known = try chainsByVersion(name), var newest = try? known.newestCertified(),
            (newest.chain.notes.isDeleted == true) != isDeleted
        else { return }
        newest.chain.notes.isDeleted = isDeleted ? true : nil
        try set(newest.chain, of: newest.key)
    }

    /// Whether the key is that of a site that was removed, and not only disabled.
    package func hasDeletedChain(ofKey name: String) throws -> Bool {
        guard storesChains else { return false }
        let known: VersionChains = try chainsByVersion(name)
        return (try? known.newestCertified())?.chain.notes.isDeleted == true
    }

    package func version(ofKey name: String, for chain: CertificateChain) throws -> Sobject? {
        try chainsByVersion(name).versions.last(where: chain.isFor)
            ?? existing(name).flatMap { chain.isFor($0) ? $0 : nil }
    }

    func chainsByVersion(_ name: String) throws -> VersionChains {
        VersionChains(ofKey: name, among: try objects(near: name))
    }
}

extension KeyManager {
    /// Why the KMS would refuse a chain.
    package func obstacle(toStoring chain: CertificateChain) -> CommandFailure? {
        guard storesChains, !hasPagedInventory, chain.leaf.isAuthority else { return nil }
        return CommandFailure(
            .data, "the certificate has CA:TRUE, and this KMS stores no such certificate with a key",
            remedy: "Get one without it. With `openssl req -x509`, add: -addext basicConstraints=CA:FALSE")
    }
}
