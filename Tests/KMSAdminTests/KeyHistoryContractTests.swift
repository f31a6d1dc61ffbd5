// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSModel
import KMSSupport
import OpenSSLCrypto
import TestSupport
import TestTiers
import Testing

/// The simulations of key replacements rely on these behaviours, so `MemoryKMS` must have those of the real KMSs.
struct KeyHistoryContractTests {
    @Test(arguments: [KeyHistory.Ending.scheduled, .immediate]) func memory(ending: KeyHistory.Ending) throws {
        let kms = try MemoryKMS()
        kms.ending = ending
        kms.hasPagedInventory = true
        try expectContract(of: kms, ending)
    }

    @Test func kmsd() throws {
        let server = try RealKMS()
        try withExtendedLifetime(server) { try expectContract(of: withKey(server.startKmsd()), .scheduled) }
    }

    @Test(.slow) func openBao() throws {
        let server = try RealKMS()
        try withExtendedLifetime(server) { try expectContract(of: withKey(server.startOpenBao()), .immediate) }
    }

    @Test func kmsdChangesTheType() throws {
        let server = try RealKMS()
        try withExtendedLifetime(server) { try expectChangesOfType(in: withKey(server.startKmsd())) }
    }

    @Test(.slow) func openBaoChangesTheType() throws {
        let server = try RealKMS()
        try withExtendedLifetime(server) { try expectChangesOfType(in: withKey(server.startOpenBao())) }
    }

    private func expectChangesOfType(in kms: any KeyManager) throws {
        for type in [TLSKeyType.rsa2048, nil, .p384] { _ = try kms.replace(key: "www", as: type) }
        let versions = try kms.history(ofKey: "www").versions
        #expect(versions.map { $0.kind?.name } == ["P-256", "RSA-2048", "RSA-2048", "P-384"])
        #expect(try kms.stop(stolen: versions.dropLast()).failed.isEmpty)
        #expect(try kms.history(ofKey: "www").versions.map(\.isRevoked) == [true, true, true, false])
        // A change of all versions finds those of other types.
        let plans = try kms.plans(for: .delete, keys: ["www"], allVersions: true)
        #expect(plans.flatMap(\.targets).count == (kms.hasPagedInventory ? 4 : 3))
    }

    private func withKey(_ kms: any KeyManager) throws -> any KeyManager {
        var request = SobjectRequest()
        request.name = "www"
        request.objType = .ec
        request.ellipticCurve = .nistP256
        request.keyOps = kms.siteKeyOperations
        _ = try kms.generate(kms.request(request, group: nil))
        return kms
    }

    private func expectContract(of kms: any KeyManager, _ ending: KeyHistory.Ending) throws {
        let ca = try TestCA("CA")
        var keys = [try kms.key("www")]
        var serials: Set<String> = []
        // Version 2 gets no certificate, and the last one gets two.
        for number in [0, 1, 3, 4, 4] {
            while keys.count <= number { keys.append(try kms.rotate(key: "www")) }
            serials.insert(try certify(keys[number], by: ca, kms))
        }
        let history = try kms.history(ofKey: "www")
        #expect(history.ending == ending && history.versions.map(\.publicKeyInfo) == keys.map(\.publicKeyInfo))
        #expect(try Set(history.chains().map(\.serial)) == serials && kms.hasGenerated(kms.key("www")))
        #expect(try states(kms) == ["signs", "signs", "signs", "signs", "signs"])

        try kms.retire(history.versions[1], at: Timestamp.now.seconds + (ending == .scheduled ? day : 0))
        let retired = ending == .scheduled ? ["signs", "ends"] : ["revoked", "revoked"]
        #expect(try states(kms) == retired + ["signs", "signs", "signs"])

        let id = history.versions[3].keyID.text
        _ = try kms.apply(.revoke(isCompromised: true), to: KeyTarget(id: id, name: id))
        #expect(try states(kms) == retired + [ending == .scheduled ? "signs" : "revoked", "revoked", "signs"])
        #expect(try Set(kms.history(ofKey: "www").chains().map(\.serial)) == serials)
    }

    /// What the history says of each version. A signature checks it.
    private func states(_ kms: any KeyManager) throws -> [String] {
        try kms.history(ofKey: "www").versions.map { key in
            let signature = try? kms.sign(Array(repeating: 1, count: 32), with: .ecdsa(.sha256), key: key)
            #expect((signature != nil) == key.canSign)
            if key.isRevoked { return "revoked" }
            return key.deactivationDate == nil ? "signs" : "ends"
        }
    }

    private func certify(_ key: Sobject, by ca: TestCA, _ kms: any KeyManager) throws -> String {
        let context = try TestContext.get()
        let now = Timestamp.now.seconds
        let draft = try CertificateDraft(
            serialNumber: CertificateDraft.serialNumber(bytes: 8, in: context),
            subject: [.commonName("www.example.com")],
            notBefore: now - 60, notAfter: now + day,
            publicKey: PublicKey(subjectPublicKeyInfo: #require(key.publicKeyInfo), in: context),
            extensions: [.isNoAuthority, .alternativeNames([.dns("www.example.com")])])
        let leaf = try draft.signed(by: ca.key, .sha256, issuer: ca.certificate, in: context)
        let chain = try CertificateChain(leaf, candidates: [])
        kms.forgetResponses()
        try ChainStore(file: nil).write(chain, name: "www", key: key, kms)
        return chain.serial
    }
}
