// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import Foundation
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSRenewal
import KMSSites
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

/// The renewer of a simulated server's site, whose key was imported. Its files are real, and its CA is a fake.
final class SimulatedRenewer: Issuer {
    struct Order {
        let time: Int64
        let publicKey: [UInt8]
        let isTest: Bool
        let hasSucceeded: Bool
    }

    let server = "https://ca.test/directory"
    private(set) var settings: [String] = []
    private(set) var orders: [Order] = []
    /// The CA cannot validate the challenges of the provider "broken".
    var provider = "exec"
    /// Nil for the settings of a released version.
    var importedKeys: String? = "automatic"
    var isCAUp = true
    var refusedName: String?
    var validation = Validation.complete
    /// Whether the CA refuses to revoke certificates that this account has not ordered.
    var revokesOnlyOwn = false
    /// Whether it accepts a revocation that the certificate's key has signed.
    var acceptsOwnKey = false
    /// Called before and after each request to the CA.
    var onRequest: () throws -> Void = {}
    private(set) var issued: [Certificate] = []
    /// The serial numbers that the CA has revoked for a stolen key.
    private(set) var revoked: Set<String> = []
    private(set) var revocationRequests = 0
    let kms: ReportingKMS
    let account: String
    private let web: SimulatedServer
    private let folder: ConfigurationFolder

    init(of web: SimulatedServer) throws {
        self.web = web
        kms = ReportingKMS(web.kms)
        folder = try ConfigurationFolder()
        account = try ACMEAccount.generate(inState: folder.path + "/group-web").id
        let record = RenewerRecord(
            host: "kms", thumbprint: account, acmeServer: server, usesDNS: true, httpPort: 80, importedKeys: nil)
        var object = Sobject(
            kid: "r", name: "web-renewer", objType: .opaque, keyOps: [], enabled: true, publicOnly: false)
        object.customMetadata = [RenewerRecord.field: try Output.compact(record)]
        object.creator = Creator(user: "admin")
        web.kms.others = [object]
        web.kms.importedVersions = [0]
        web.kms.stored?.notes.site = SiteRecord(.renewer)
        web.kms.stored?.notes.site?.needsDNS = true
    }

    var revocations: RenewalState { get throws { try RenewalState(directory: folder.path + "/group-web", key: "www") } }

    @discardableResult
    func run() throws -> RenewerRun.Outcome { try #require(try runAll().first) }

    func runAll() throws -> [RenewerRun.Outcome] {
        let run = RenewerRun(try renewer(), sites: [], isForced: false) { _ in }
        try run.run()
        return run.outcomes
    }

    func renewer() throws -> Renewer {
        settings = ["--dns", provider]
        var saved: [String: Any] = [
            "group": "web", "email": "a@example.com", "acmeServer": server, "httpPort": 80, "legoOptions": settings,
            "variables": ["PATH": folder.path], "account": account, "formerAccounts": [],
            "connection": ["endpoints": [], "addsSystemAuthorities": false, "pins": [], "backendSettings": [:]],
        ]
        saved["importedKeys"] = importedKeys.map { ["general": $0, "sites": [:]] }
        try JSONSerialization.data(withJSONObject: saved).write(
            to: URL(filePath: folder.path + "/group-web/renewer.json"))
        let context = try TestContext.get()
        let renewer = try Renewer(
            #require(try RenewerFolder.all(in: folder.path).first), session: SharedSession { self.kms },
            rules: CertificateRules(in: context, anchors: TrustAnchors([], in: context)) { self.web.clock.time })
        renewer.acmeClient = { _ in self }
        renewer.legoUser = { nil }
        return renewer
    }

    func checkReady() {}

    func advice(on chain: CertificateChain?) -> RenewalAdvice { RenewalAdvice() }

    func order(_ request: CSR, for names: [AlternativeName], in directory: String) throws -> Validation {
        try onRequest()
        let key = request.publicKey
        let succeeds = isCAUp && provider != "broken" && !names.contains { $0.text == refusedName }
        web.clock.advance(seconds: 1)
        let now = web.clock.time.seconds
        orders.append(Order(time: now, publicKey: key, isTest: directory.hasSuffix("scratch"), hasSucceeded: succeeds))
        guard succeeds else { throw CommandFailure(.issuance, "the CA reports dns: no TXT record") }
        let context = try TestContext.get()
        let draft = try CertificateDraft(
            serialNumber: CertificateDraft.serialNumber(bytes: 8, in: context),
            subject: [.commonName("www.example.com")],
            notBefore: now, notAfter: now + 90 * 86_400, publicKey: PublicKey(subjectPublicKeyInfo: key, in: context),
            extensions: [.isNoAuthority, .alternativeNames(names)])
        let certificate = try draft.signed(by: web.ca.key, .sha256, issuer: web.ca.certificate, in: context)
        issued.append(certificate)
        try onRequest()
        try PrivateFile.makeFolder(of: directory + "/certificates/.")
        try Data(certificate.pem()).write(to: URL(filePath: directory + "/certificates/issued.crt"))
        return validation
    }

    func revoke(_ chain: CertificateChain, reason: Int, in directory: String) throws {
        try onRequest()
        revocationRequests += 1
        guard isCAUp else { throw CommandFailure(.issuance, "the CA is down") }
        guard !revokesOnlyOwn || issued.contains(where: { $0.der == chain.leaf.der }) else {
            throw CommandFailure(.issuance, "the CA reports unauthorized", cause: .refusedRevocation)
        }
        if reason == RenewalState.keyCompromise { revoked.insert(chain.serial) }
        try onRequest()
    }

    func revoke(_ chain: CertificateChain, signedBy sign: ([UInt8], SigningAlgorithm) throws -> [UInt8]) throws {
        try onRequest()
        guard isCAUp, acceptsOwnKey else { throw CommandFailure(.issuance, "the CA responds: unauthorized") }
        try PublicKey(subjectPublicKeyInfo: chain.publicKeyInfo, in: TestContext.get())
            .signature(of: chain.leaf.der, .ecdsa(.sha256), by: sign)
        revoked.insert(chain.serial)
        try onRequest()
    }

}

extension SiteRotation {
    /// The steps of `site rotate --compromised`, without a wait. Returns the CSR, if there is one.
    func replaceCompromised(resumes: Bool, isForced: Bool = false) throws -> String? {
        try declareTheft(resumes: resumes)
        if let request = try replaceStolenKey() { return request }
        try revokeStolenKey(after: SiteWait(seconds: 0, isForced: isForced))
        return nil
    }
}

extension TestCA {
    /// The same certificate for the key of a CSR, which a test order does not take from the KMS.
    func reissue(_ model: Certificate, for request: CSR) throws -> Certificate {
        let context = try TestContext.get()
        let publicKey = request.publicKey
        let chain = try CertificateChain(model, candidates: [])
        return try CertificateDraft(
            serialNumber: CertificateDraft.serialNumber(bytes: 8, in: context),
            subject: NameAttribute.all(of: model.subject) ?? [],
            notBefore: chain.validity.lowerBound, notAfter: chain.expiry,
            publicKey: PublicKey(subjectPublicKeyInfo: publicKey, in: context),
            extensions: [.isNoAuthority, .alternativeNames(chain.names)]
        ).signed(by: key, .sha256, issuer: certificate, in: context)
    }
}
