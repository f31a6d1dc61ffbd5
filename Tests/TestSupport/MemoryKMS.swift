// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSBackend
import KMSChains
import KMSClient
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// A KMS with the versions of one P-256 key, and one chain.
package final class MemoryKMS: KeyManager {
    package var versions: [PrivateKey] = []
    package var disabledVersions: Set<Int> = []
    package var stored: CertificateChain?
    package var importedVersions: Set<Int> = []
    /// Objects beside the key and its chain, such as a renewer's record.
    package var others: [Sobject] = []
    package var canStore = true
    package var isAtFallbackNode = false
    package let hasVersionIDs = false
    package var isShared = false
    package var hasPagedInventory = false
    package let hasFixedAlgorithms = false
    package let remedies = Configuration.Slot().remedies
    package let chainRemedy = ""

    package init() throws { _ = try rotate(key: "www") }

    private func object(_ index: Int) throws -> Sobject {
        var key = Sobject(
            kid: "\(index)", name: "www", objType: .ec, keyOps: [.sign, .export],
            enabled: !disabledVersions.contains(index), publicOnly: false)
        (key.ellipticCurve, key.pubKey) = (.nistP256, Data(try versions[index].subjectPublicKeyInfo()))
        key.origin = importedVersions.contains(index) ? .external : .fortanixHSM
        return key
    }

    package func inventory() throws -> [Sobject] {
        let keys = try versions.indices.map(object)
        guard let material = stored?.material() else { return keys }
        var certificate = Sobject(
            kid: "c", name: "www-cert", objType: .certificate, keyOps: [], enabled: true, publicOnly: false)
        certificate.value = material.value
        certificate.customMetadata = material.customMetadata
        return keys + [certificate] + others
    }

    package func key(_ name: String) throws -> Sobject { try object(versions.count - 1) }
    package func view(_ key: Sobject) -> KeyView { KeyView(key, token: "kms", group: nil) }
    package func close() {}
    package func certificateName(ofKey name: String) -> String? { name + "-cert" }
    package func checkRenewable(key name: String, rotates: Bool) {}
    package func chain(ofKey name: String) -> CertificateChain? { stored }
    package func chains(ofKey name: String) -> [CertificateChain] { stored?.history ?? [] }
    package func retireVersions(ofKey name: String, grace: Int64) {}

    package func rotate(key name: String) throws -> Sobject {
        versions.append(try PrivateKey.generateEC(.nistP256, in: TestContext.get()))
        return try key(name)
    }

    package func sign(_ input: [UInt8], with algorithm: SigningAlgorithm, key: Sobject) throws -> [UInt8] {
        try versions[Int(key.kid ?? "") ?? 0].sign(input, algorithm: algorithm)
    }

    package func store(certificate: SobjectRequest, replacing: Bool) throws -> Sobject {
        guard canStore else { throw CommandFailure(.unreachable, "the KMS is down") }
        stored = try CertificateChain(value: certificate.value, metadata: certificate.customMetadata).overwriting(
            stored)
        return try key("www")
    }

    package func version(ofKey name: String, for chain: CertificateChain) throws -> Sobject? {
        try versions.indices.map(object).first(where: chain.isFor)
    }

    private struct Unsupported: Error {}

    package func request(_ material: SobjectRequest, group: String?) throws -> SobjectRequest { throw Unsupported() }
    package func generate(_ request: SobjectRequest) throws -> Sobject { throw Unsupported() }
    package func create(_ request: SobjectRequest) throws -> Sobject { throw Unsupported() }
    package func create(_: SobjectRequest, with: SobjectRequest) throws -> (key: Sobject, certificate: Sobject) {
        throw Unsupported()
    }
    package func plans(for: KeyChange, keys: [String], allVersions: Bool) throws -> [KeyChangePlan] {
        throw Unsupported()
    }
    package func deletionNotice(of key: KeyTarget) throws -> String? { throw Unsupported() }
    package func apply(_ change: KeyChange, to key: KeyTarget) throws -> Sobject? { throw Unsupported() }
    package func servedObject(_ name: String) throws -> Sobject { throw Unsupported() }
    package func certificateObjects(_ name: String) throws -> [Sobject] { throw Unsupported() }
    package func allCertificates() throws -> [Sobject] { throw Unsupported() }
    package func sees(group: String?) throws -> Bool { throw Unsupported() }
    package func export(_ descriptor: SobjectDescriptor) throws -> Secret { throw Unsupported() }
}
