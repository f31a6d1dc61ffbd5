// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSAgents
import KMSChains
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

/// The key and the certificate of one host in the KMS, as `kmsctl agent keyval` reads them.
struct StoredHost {
    let name: String
    let kms: ScriptedKMS
    let key: PrivateKey
    let source: StoredSource

    init(_ name: String = "www.example.com") throws {
        self.name = name
        kms = try ScriptedKMS()
        key = try kms.addKey("key")
        kms.addCertificate("cert", try key.chain(names: [name]))
        let context = try TestContext.get()
        source = StoredSource(rules: CertificateRules(in: context, anchors: TrustAnchors([], in: context))) {
            [HostObjects(host: name, key: "key", certificate: "cert")]
        }
    }

    func poll() throws -> TLSEntry {
        _ = try source.hosts()
        guard case .replace(let make) = try source.plan(name, held: nil, kms.client()) else {
            throw CommandFailure(.data, "it keeps an entry that does not exist")
        }
        return try make()
    }

    /// Gives the objects the fault with this name.
    func spoil(_ fault: String) throws {
        func replace(_ chain: CertificateChain) {
            kms.objects.removeLast()
            kms.addCertificate("cert", chain)
        }
        switch fault {
        case "other key": replace(try PrivateKey.p256().chain())
        case "other host": replace(try key.chain(names: ["shop.example.com"]))
        case "expired": replace(try key.chain(age: 91))
        case "snapshot":
            var chain = try key.chain()
            chain.notes.site = SiteRecord(.server)
            replace(chain)
        case "not exportable": kms.change("key") { $0.keyOps = [.sign] }
        case "public key": kms.change("key") { $0.publicOnly = true }
        case "disabled": kms.change("key") { $0.enabled = false }
        case "revoked": kms.change("key") { $0.state = .compromised }
        case "not active yet": kms.change("key") { $0.state = .preActive }
        case "revoked certificate": kms.change("cert") { $0.state = .deactivated }
        case "deleted": kms.objects.removeFirst()
        case "lost group": kms.objects = []
        case "outage": kms.script("POST /crypto/v1/keys/info", status: 503)
        default: Issue.record("There is no fault \(fault).")
        }
    }

    /// Whether each of three polls would remove the entry.
    func withdrawals() -> [Bool] {
        (1...3).map { _ in
            do { _ = try poll() } catch { return CommandFailure(error).cause == .withdrawn }
            return false
        }
    }
}

struct StoredSourceTests {
    @Test(arguments: [
        ("other key", "do not match"), ("other host", "not for this host"), ("expired", "expired on"),
        ("snapshot", "not the current one"), ("not exportable", "is not exportable"),
        ("public key", "is not a private key"), ("disabled", "is disabled"), ("revoked", "is in state Compromised"),
        ("not active yet", "is not active yet"), ("revoked certificate", "is in state Deactivated"),
    ])
    func aKeyThatWouldNotWorkIsNotExported(fault: String, cause: String) throws {
        let host = try StoredHost()
        try host.spoil(fault)
        expect(refusal: cause) { try host.poll() }
        #expect(host.kms.changes.isEmpty)
    }

    @Test func theExportedKeyMustMatchToo() throws {
        let host = try StoredHost()
        #expect(try host.poll().key == host.key.pem())
        host.kms.keys["key"] = try PrivateKey.p256()
        expect(refusal: "do not match") { try host.poll() }
    }

    /// NGINX logs the first 2,048 bytes of an entry.
    @Test func theKeyIsBeyondWhatNginxLogs() throws {
        let text = try StoredHost().poll().pem.text
        #expect(text.hasPrefix("-----BEGIN CERTIFICATE") && text.hasSuffix("PRIVATE KEY-----\n"))
        #expect(!text.prefix(2_048).contains("PRIVATE KEY"))
    }

    @Test(arguments: [
        ("deleted", true), ("disabled", true), ("revoked", true), ("lost group", false), ("outage", false),
        ("expired", false),
    ])
    func theThirdPollWithdrawsWhatThisAgentHasLoaded(fault: String, isWithdrawn: Bool) throws {
        for isLoaded in [true, false] {
            let host = try StoredHost()
            _ = try host.poll()
            if isLoaded { host.source.confirm(host.name) }
            try host.spoil(fault)
            #expect(host.withdrawals() == [false, false, isWithdrawn && isLoaded])
        }
    }

    @Test func aGoodPollRestartsTheCount() throws {
        let host = try StoredHost()
        for _ in 1...2 {
            host.kms.change("key") { $0.enabled = true }
            _ = try host.poll()
            host.source.confirm(host.name)
            try host.spoil("disabled")
            #expect(host.withdrawals() == [false, false, true])
        }
    }

    @Test(arguments: [
        ("b.test", "c.test", nil), ("b.test", "a.test", "listed twice"), ("b.test", "../b", "not a host name"),
        ("key =", "keys =", "is not one of"), ("'k'", "''", "is empty"), ("['i']", "'i'", "must be an array"),
        ("[[host]]", "[[hosts]]", "is unknown"), ("certificate", "#", "has no \"certificate\""),
    ])
    func aMistakeInTheHostsFileIsRefused(old: String, new: String, cause: String?) throws {
        let folder = try ConfigurationFolder()
        let tables = ["a", "b"].map { "[[host]]\nname = '\($0).test'\nkey = 'k'\ncertificate = 'c'\nchain = ['i']\n" }
        expect(refusal: cause) { try HostList.read(folder.write(tables.joined().replacing(old, with: new))) }
    }

    /// An empty list would remove every host.
    @Test func anEmptyHostsFileIsRefused() throws {
        let folder = try ConfigurationFolder()
        expect(refusal: "no [[host]] table") { try HostList.read(folder.write("")) }
    }
}
