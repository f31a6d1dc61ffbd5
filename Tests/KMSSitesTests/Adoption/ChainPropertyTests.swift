// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSModel
import KMSNginx
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

/// For each trust anchor, OpenSSL's verdict on each block is no worse after adopt, sync and undo.
struct ChainPropertyTests {
    /// A root has changed its key, and another root has cross-signed the new key and the intermediate.
    private struct PKI {
        let old: TestCA, new: TestCA, other: TestCA, issuer: TestCA
        let link: Certificate, crossRoot: Certificate, crossIssuer: Certificate

        init() throws {
            (old, new, other) = (try Self.ca("root"), try Self.ca("root"), try Self.ca("other"))
            issuer = try Self.ca("issuer", by: new)
            link = try Self.ca("root", by: old, key: new.key).certificate
            crossRoot = try Self.ca("root", by: other, key: new.key).certificate
            crossIssuer = try Self.ca("issuer", by: other, key: issuer.key).certificate
        }

        /// Unlike `TestCA`'s own, this certificate permits further CAs below it.
        private static func ca(_ name: String, by issuer: TestCA? = nil, key given: PrivateKey? = nil) throws -> TestCA
        {
            let key = try given ?? SimulatedOperator.newKey()
            let folder = try ConfigurationFolder()
            var command = ["openssl", "req", "-x509", "-days", "30000", "-subj", "/CN=" + name]
            command += ["-key", try folder.write(key.pem().text, to: "key")]
            if let issuer {
                let pem = try issuer.key.pem().text + String(decoding: issuer.certificate.pem(), as: UTF8.self)
                command += ["-CA", try folder.write(pem, to: "issuer")]
            }
            let output = try withExtendedLifetime(folder) {
                try Subprocess.capture(command, environment: .basic).output
            }
            let certificates = Certificate.all(in: Array(output.utf8), in: try TestContext.get())
            return TestCA(key: key, certificate: try #require(certificates.first, "\(output)"))
        }

        var anchors: [Certificate] { [old, new, other, issuer].map(\.certificate) }
        var extras: [Certificate] { [link, crossRoot, crossIssuer, old.certificate, new.certificate] }
    }

    private let pki: PKI
    private let admin: SimulatedOperator
    private let key: PrivateKey
    private let sites = ["a", "b", "c"]

    init() throws {
        pki = try PKI()
        admin = try SimulatedOperator(sites: [])
        admin.web.clock.advance(seconds: Int(Timestamp.now.seconds - admin.web.clock.time.seconds))
        key = try SimulatedOperator.newKey()
        try admin.write(key.pem().text, to: "shared.key")
    }

    /// Gives each site's file one new leaf, and its own further certificates.
    private func writeFiles(_ intermediates: [[Certificate]], by ca: TestCA) throws {
        admin.web.clock.advance(seconds: 1)
        let leaf = try key.certificate(
            from: admin.web.clock.time, names: sites.map { $0 + ".test" }, lifetime: 400 * day,
            by: ca)
        for (site, others) in zip(sites, intermediates) {
            try admin.write(
                String(decoding: KeyFile.text(of: ([leaf] + others).map(\.der)), as: UTF8.self), to: site + ".crt")
        }
    }

    private func serve(_ intermediates: [[Certificate]], by ca: TestCA) throws {
        try writeFiles(intermediates, by: ca)
        for site in sites.prefix(intermediates.count) {
            try admin.writeBlock(site, certificate: site + ".crt", key: "shared.key")
        }
        try admin.reload()
    }

    /// The certificates of each block, as NGINX sends them.
    private func served() throws -> [[Certificate]] {
        let context = try TestContext.get()
        return try NginxConfiguration(path: admin.path("nginx.conf")).sites.map { site in
            let text = try admin.read(String(site.certificates[0].dropFirst(admin.path("").count)))
            let blocks = text.split(separator: "-----BEGIN ").filter { $0.hasPrefix("CERTIFICATE-") }
            return blocks.flatMap { Certificate.all(in: Array(("-----BEGIN " + $0).utf8), in: context) }
        }
    }

    /// Each pair of a block and an anchor with which it verifies.
    private func verdicts() throws -> Set<[Int]> {
        var passed: Set<[Int]> = []
        for (block, chain) in try served().enumerated() {
            for (index, anchor) in pki.anchors.enumerated()
            where try chain[0].objection(trusting: anchor, through: Array(chain.dropFirst()), in: TestContext.get())
                == nil
            {
                passed.insert([block, index])
            }
        }
        return passed
    }

    @Test(arguments: 1...60 as ClosedRange<UInt64>)
    func noClientIsLost(seed: UInt64) throws {
        var chance = SyncPropertyTests.Chance(state: seed)
        let ca = seed % 4 == 0 ? pki.new : pki.issuer
        let files = sites.prefix(1 + Int(seed % 3)).map { _ in
            let own = Int.random(in: 0..<4, using: &chance) > 0 ? [pki.issuer.certificate] : []
            return (own + pki.extras.filter { _ in Int.random(in: 0..<3, using: &chance) == 0 }).shuffled(
                using: &chance)
        }
        try serve(files, by: ca)
        let before = try verdicts()
        do {
            try admin.adopt()
        } catch let failure as CommandFailure {
            #expect(files.count > 1 && failure.message.contains("would reject the new chain"), "\(failure.message)")
            #expect(try verdicts() == before)
            return
        }
        #expect(try verdicts().isSuperset(of: before))
        _ = try admin.web.sync()
        #expect(try verdicts().isSuperset(of: before))
        try writeFiles(files, by: ca)
        _ = try admin.web.sync()
        #expect(try verdicts().isSuperset(of: before))
        try admin.undo()
        #expect(try verdicts().isSuperset(of: before))
    }

    @Test func aBlockWithTheLeafAloneGetsTheOtherBlocksChainAlsoAfterARenewal() throws {
        let files = [[], [pki.issuer.certificate]]
        try serve(files, by: pki.issuer)
        try admin.adopt()
        let adopted = try served()
        #expect(adopted.map(\.count) == [2, 2])
        try writeFiles(files, by: pki.issuer)
        _ = try admin.web.sync()
        #expect(try served().map(\.count) == [2, 2] && served()[0][0].der != adopted[0][0].der)
    }

    @Test func aLinkCertificateIsNoRoot() throws {
        try serve([[pki.link, pki.old.certificate]], by: pki.new)
        try admin.adopt()
        #expect(try served()[0].dropFirst().map(\.der) == [pki.link.der])
    }

    @Test func blocksThatNeedDifferentFirstPathsAreNotAdopted() throws {
        try serve([[pki.issuer.certificate], [pki.crossIssuer]], by: pki.issuer)
        admin.expectRefusal("clients that trust \"CN = other\" would reject the new chain") { try admin.adopt() }
    }
}
