// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSChains
import KMSModel
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

struct ReplacementTests {
    private let clock = ManualClock()
    private let key: PrivateKey
    private var cas: [String: TestCA] = [:]

    init() throws {
        key = try PrivateKey.generateEC(.nistP256, in: TestContext.get())
        for name in ["public", "other public", "company", "private", "staging"] { cas[name] = try TestCA(name) }
        cas["namesake"] = try TestCA("private")
    }

    private func chain(_ names: String = "a.test", by ca: String = "public") throws -> CertificateChain {
        let leaf = try key.certificate(
            from: clock.time, names: names.split(separator: " ").map(String.init), by: cas[ca])
        return try CertificateChain(leaf, candidates: [], in: key.context)
    }

    private func replacement(_ old: CertificateChain, _ new: CertificateChain) -> Replacement {
        let known = ["public", "other public", "company"].compactMap { cas[$0]?.certificate }
        let anchors = TrustAnchors(known.dropLast(), added: known.suffix(1), in: key.context)
        return Replacement(of: old, by: new, rules: CertificateRules(in: key.context, anchors: anchors) { clock.time })
    }

    @Test(arguments: [
        ("public", "other public", true), ("public", "staging", false), ("public", "company", false),
        ("public", "itself", false), ("company", "company", true), ("company", "private", false),
        ("staging", "public", true), ("private", "private", true), ("private", "staging", false),
        ("private", "namesake", false), ("private", "itself", false), ("itself", "private", true),
        ("itself", "itself", true),
    ])
    func trust(old: String, new: String, isAccepted: Bool) throws {
        #expect(try replacement(chain(by: old), chain(by: new)).downgrade?.cause == (isAccepted ? nil : .lostAnchor))
    }

    @Test(arguments: [
        ("a.test b.test", "B.test a.test c.test", true), ("a.test b.test", "a.test", false),
        ("www.a.test", "*.a.test", true), ("*.a.test", "www.a.test", false), ("a.test", "*.a.test", false),
        ("x.y.a.test", "*.a.test", false),
    ])
    func names(old: String, new: String, isAccepted: Bool) throws {
        #expect(try replacement(chain(old), chain(new)).downgrade?.cause == (isAccepted ? nil : .droppedName))
    }

    /// The current certificate has the first number of hours left, and the new one the second.
    @Test(
        arguments: [(25, 6, nil), (25, 5, .expiresSoon), (24, 5, nil), (25, -1, .expired), (-1, -1, nil)]
            as [(Int64, Int64, ChainProblem.Cause?)])
    func expiry(old: Int64, new: Int64, cause: ChainProblem.Cause?) throws {
        func chain(hours: Int64) throws -> CertificateChain {
            let start = Timestamp(seconds: clock.time.seconds + hours * 3_600 - 90 * day)
            return try CertificateChain(
                key.certificate(from: start, by: cas["public"]), candidates: [], in: key.context)
        }
        var next = try chain(hours: new)
        #expect(try replacement(chain(hours: old), next).downgrade?.cause == cause)
        next.notes.isRestored = true
        #expect(try replacement(chain(hours: old), next).downgrade?.cause == (cause == .expired ? cause : nil))
    }

    @Test func intermediates() throws {
        let issuer = try TestCA("issuer", by: cas["public"])
        let cross = try TestCA("issuer", by: cas["other public"], key: issuer.key)
        let namesake = try TestCA("issuer", by: cas["public"])
        func chain(_ issuers: TestCA...) throws -> CertificateChain {
            try CertificateChain(
                key.certificate(from: clock.time, by: issuer), candidates: issuers.map(\.certificate), in: key.context)
        }
        #expect(try replacement(chain(issuer), chain(issuer, cross)).downgrade == nil)
        // The second path is needed even if this machine trusts the first.
        var trusting = self
        trusting.cas["company"] = issuer
        #expect(try trusting.replacement(chain(issuer, cross), chain(issuer)).downgrade?.cause == .lostAnchor)
        #expect(try replacement(chain(issuer), chain()).downgrade?.cause == .lostAnchor)
        #expect(
            try replacement(chain(issuer), chain(namesake)).downgrade?.message.hasPrefix("the chain is broken") == true)

        let root = try #require(cas["public"])
        let expired = try TestCA("public", by: cas["private"], key: root.key, until: clock.time.seconds - 1)
        #expect(
            try replacement(chain(issuer), chain(issuer, expired)).chain.issuers.map(\.der) == [issuer.certificate.der])
    }

    @Test func aLostUsageIsRefusedOrNoted() throws {
        func chain(for usage: OID) throws -> CertificateChain {
            let leaf = try key.certificate(
                from: clock.time, names: ["a.test"], by: cas["public"], extensions: [.extendedKeyUsage([usage])])
            return try CertificateChain(leaf, candidates: [], in: key.context)
        }
        #expect(try replacement(self.chain(), chain(for: .clientAuthentication)).downgrade?.cause == .unusable)
        let serverOnly = try replacement(self.chain(), chain(for: .serverAuthentication))
        #expect(serverOnly.downgrade == nil && serverOnly.notice?.contains("lacks clientAuth") == true)
    }

    @Test func aSuccessorInheritsTheSitesRecordAndBringsNoDecision() throws {
        var record = SiteRecord(.renewer)
        record.acmeServer = "https://ca.test"
        record.compromise = SiteRecord.Compromise(publicKey: "digest", time: 1)
        record.wantedNames = ["a.test", "b.test"]
        record.hasFallback = true
        record.needsDNS = true
        record.preferences.profile = "short"
        var old = try chain()
        old.notes.site = record
        var new = try chain()
        new.notes.site = SiteRecord(.manual)
        new.notes.downgradeAllowedAt = clock.time.seconds
        let stored = replacement(old, new).chain.material()
        let read = try CertificateChain(value: stored.value, metadata: stored.customMetadata, in: key.context)
        #expect(read.notes.site == record && read.notes.downgradeAllowedAt == nil)
        #expect(try replacement(old, chain("a.test b.test")).chain.notes.site?.wantedNames == nil)
    }

    @Test func aDecisionPassesToSuccessorsButNotByCopying() throws {
        var allowed = try replacement(chain("a.test b.test"), chain())
        allowed.allowDowngrade()
        let stored = allowed.chain.material()
        let read = try CertificateChain(value: stored.value, metadata: stored.customMetadata, in: key.context)
        #expect(try replacement(read, chain()).chain.notes.downgradeAllowedAt == clock.time.seconds)
        #expect(
            try CertificateChain(value: chain().material().value, metadata: stored.customMetadata, in: key.context)
                .notesText == nil)
        clock.advance(days: 401)
        #expect(try replacement(read, chain()).chain.notesText == nil)
    }

    @Test func theHistoryIsBoundedAndSurvivesRollbacks() throws {
        let chains = try (0..<6).map { _ in try chain() }
        var stored = chains[0]
        for next in chains { stored = next.overwriting(stored) }
        for index in [5, 4, 2, 5] {
            stored = chains[index].overwriting(stored)
            #expect(stored.history.map(\.serial) == chains[2...].reversed().map(\.serial))
        }
    }

    @Test func truncatedFieldsYieldNoWrongIssuer() throws {
        let issuers = try [chain().leaf.der, chain().leaf.der]
        let text = try #require(ChainMetadata.fields(issuers: issuers)["issuers-1"])
        #expect(ChainMetadata.issuers(in: ["issuers-1": text]) == issuers)
        for length in 0..<text.count {
            #expect(issuers.starts(with: ChainMetadata.issuers(in: ["issuers-1": String(text.prefix(length))]) ?? []))
        }
    }
}
