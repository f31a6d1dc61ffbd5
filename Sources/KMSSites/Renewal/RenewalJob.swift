// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import OpenSSLCrypto

/// Everything with which this machine renews one site. A timer and a command get the same job.
package struct RenewalJob {
    /// The web servers that would not answer the CA's challenges for these names yet, and how long to wait for them.
    typealias ServerWait = (_ names: [String], _ current: CertificateChain?) throws -> (
        servers: [String], seconds: Int64
    )?

    let key: String
    let store: ChainStore
    package var acme: ACMESettings
    let state: RenewalState
    let rules: CertificateRules
    let connect: Connect
    package var client: (ACMESettings) -> any ACMEClient = { $0.lego }
    /// The KMS's clock, which is asked if the CA's is unknown.
    package var kmsTime: () -> Int64?
    /// The names that a test proves; nil if this job keeps no proof.
    var siteNames: [String]?
    /// Without it, any key gets a certificate.
    var keyRule: ImportedKeyRule?
    var stolenKeyRemedy: String = "Replace it: see \"A stolen key\" in emergencies.md."
    var serverWait: ServerWait = { _, _ in nil }
    /// A remedy that knows this machine's setup, if there is a better one than the failure has.
    var remedy: (CommandFailure, Renewal) -> String? = { _, _ in nil }

    package init(
        key: String, store: ChainStore, acme: ACMESettings, state: RenewalState, rules: CertificateRules,
        connect: @escaping Connect
    ) {
        self.key = key
        self.store = store
        self.acme = acme
        self.state = state
        self.rules = rules
        self.connect = connect
        kmsTime = { (try? connect() as? AdminClient)?.target.serverTime() }
    }

    /// Orders a certificate that is not stored, and records the result as the site's proof.
    ///
    /// - Parameter servers: see `RenewalProof.servers`.
    package func test(_ options: Renewal.Options = .init(), servers: String? = nil) throws -> Renewal.TestResult {
        var job = self
        job.acme.options = acme.options.forDryRun
        return try state.whileLocked {
            var proof = try options.names.isEmpty ? proof() : nil
            proof?.lastTest = rules.now
            proof?.backoff.count(at: rules.now)
            if let servers { proof?.servers = servers }
            try save(proof)
            var failure: CommandFailure
            do {
                let result = try Renewal(job, options).dryRun()
                // No client trusts a staging CA.
                let problem = result.server == acme.options.server ? result.downgrade : nil
                proof?.isProven = problem == nil
                proof?.failure = problem.map { .init(message: $0.message, remedy: $0.remedy) }
                try save(proof)
                return result
            } catch let deferral as OrderDeferral {
                let end = rules.now + deferral.seconds
                proof?.backoff.pause = OrderBackoff.Pause(reason: deferral.reason, end: end)
                failure = CommandFailure(.issuance, deferral.reason, cause: .invalidRequest)
                failure.remedy = "Try again at \(Timestamp(seconds: end).rfc3339)."
            } catch let error as CommandFailure where !error.endsRun {
                failure = error
            }
            proof?.isProven = false
            proof?.failure = .init(message: failure.message, remedy: failure.remedy)
            try save(proof)
            throw failure
        }
    }

    /// What is known about orders with today's names and settings.
    func proof() throws -> RenewalProof? { try siteNames.map { try proof(for: $0, recorded: state.read().proof) } }

    func proof(for names: [String], recorded: RenewalProof?) throws -> RenewalProof {
        let digest = try RenewalState.digest(acme.identity + names.sorted() + [keyRule?.choice.rawValue ?? ""])
        if let recorded, recorded.settings == digest { return recorded }
        return RenewalProof(settings: digest)
    }

    /// The caller holds the state's lock.
    func save(_ proof: RenewalProof?) throws {
        guard let proof else { return }
        var record = state.read()
        record.proof = proof
        try state.write(record)
    }

    /// Tries the former accounts too, because some CAs let only the account that ordered a certificate revoke it.
    package func revoke(_ chain: CertificateChain, reason: Int) throws {
        do {
            try state.revoke(chain, reason: reason, with: acme.lego)
        } catch var failure as CommandFailure {
            for account in acme.formerAccounts {
                var former = acme
                former.options.importedAccount = account
                if (try? state.revoke(chain, reason: reason, with: former.lego)) != nil { return }
            }
            if acme.options.requiresImportedAccount { failure.remedy = Self.revocationRemedy(for: chain, ofKey: key) }
            throw failure
        }
    }

    static func revocationRemedy(for chain: CertificateChain, ofKey key: String) -> String {
        "Save it with `kmsctl cert export \(key.shellWord) --serial \(chain.serial) --output old.crt`. If certbot ordered it,"
            + " run `certbot revoke --cert-path old.crt --reason keycompromise --no-delete-after-revoke` on \(chain.notes.site?.adoptedBy ?? "that machine")."
            + " Otherwise ask its CA."
    }
}
