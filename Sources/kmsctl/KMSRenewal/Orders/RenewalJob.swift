// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// Everything with which this machine renews one site. A timer and a command get the same job.
package struct RenewalJob {
    /// The web servers that would not answer the CA's challenges for these names yet, and how long to wait for them.
    typealias ServerWait = (_ names: [String], _ current: CertificateChain?) throws -> (
        servers: [String], seconds: Int64
    )?

    package enum Source {
        case acme(ACMESettings)
        case own(OwnIssuer)
    }

    package let key: String
    package let store: ChainStore
    package private(set) var source: Source
    package var state: RenewalState
    package let rules: CertificateRules
    package let connect: Connect
    package var client: (ACMESettings) -> any Issuer = { $0.lego }
    /// The KMS's clock, which is asked if the CA's is unknown.
    package var kmsTime: () -> Int64?
    /// The names that the timer orders; nil if only a run finds them out.
    package var siteNames: [String]?
    /// The arguments with which a `site` command selects its site; nil for a key without a site.
    package var selector: String?
    /// Whether each run notes its time, by which the renewer plans the next one.
    package var recordsChecks: Bool = false
    /// Without it, any key gets a certificate.
    var keyRule: ImportedKeyRule?
    package var stolenKeyRemedy: String = "Replace it: see \"A stolen key\" in emergencies.md."
    var serverWait: ServerWait = { _, _ in nil }
    /// A remedy that knows this machine's setup, if there is a better one than the failure has.
    package var remedy: (CommandFailure, Renewal) -> String? = { _, _ in nil }

    package init(
        key: String, store: ChainStore, source: Source, state: RenewalState, rules: CertificateRules,
        connect: @escaping Connect
    ) {
        self.key = key
        self.store = store
        self.source = source
        self.state = state
        self.rules = rules
        self.connect = connect
        kmsTime = { (try? connect() as? AdminClient)?.target.serverTime() }
    }

    /// Nil with a CA in the KMS.
    package var acme: ACMESettings? {
        get { if case .acme(let settings) = source { settings } else { nil } }
        set { if let newValue { source = .acme(newValue) } }
    }

    var issuer: any Issuer {
        switch source {
        case .acme(let settings): client(settings)
        case .own(let issuer): issuer
        }
    }

    /// Orders a certificate that is not stored, and records the result.
    ///
    /// - Parameter servers: see `RenewalResult.servers`.
    package func test(_ options: Renewal.Options = .init(), servers: String? = nil) throws -> Renewal.TestResult {
        var job = self
        if let acme { job.acme?.options = acme.options.forDryRun }
        let renewal = Renewal(job, options)
        func record(_ change: (inout RenewalResult) -> Void) throws {
            if isLikeTimer(options) { try changeResult(for: renewal.names, change) }
        }
        return try state.whileLocked {
            try record { result in
                result.lastTest = rules.now
                result.backoff.count(at: rules.now)
                if let servers { result.servers = servers }
            }
            var failure: CommandFailure
            do {
                var test = try renewal.dryRun()
                // No client trusts a staging CA.
                if let acme, test.server != acme.options.server { test.downgrade = nil }
                try record { result in
                    guard let problem = test.downgrade else { return result.passTest(test.validation, at: rules.now) }
                    result.fail(CommandFailure(problem), at: .test)
                }
                return test
            } catch let deferral as OrderDeferral {
                let end = rules.now + deferral.seconds
                try record { $0.backoff.pause = OrderBackoff.Pause(reason: deferral.reason, end: end) }
                failure = CommandFailure(.issuance, deferral.reason, cause: .invalidRequest)
                failure.remedy = "Try again at \(Timestamp(seconds: end).rfc3339)."
            } catch {
                failure = CommandFailure(error)
            }
            if !failure.endsRun { try record { $0.fail(failure, at: .test) } }
            throw failure
        }
    }

    /// Whether a run with these options shows how the timer's would end. A mistyped name or key does not.
    func isLikeTimer(_ options: Renewal.Options) -> Bool {
        guard options.newKey == nil else { return false }
        guard let siteNames, !options.names.isEmpty else { return true }
        return Set(siteNames) == Set(options.names.map(\.text))
    }

    /// What is known about orders with today's settings.
    ///
    /// - Parameter ordered: the names of a run, for a job that has no `siteNames`.
    package func lastResult(in record: RenewalState.Record, for ordered: [AlternativeName] = []) throws -> RenewalResult
    {
        var names = siteNames ?? ordered.map(\.text)
        if names.isEmpty { names = record.lastResult?.names ?? [] }
        let identity = acme?.identity ?? issuer.settings
        let digest = try RenewalState.digest(identity + names.sorted() + [keyRule?.choice.rawValue ?? ""])
        var result = RenewalResult(settings: digest, names: names)
        if let recorded = record.lastResult, recorded.settings ?? digest == digest { result = recorded }
        result.settings = digest
        return result
    }

    /// The caller holds the state's lock.
    func changeResult(for ordered: [AlternativeName] = [], _ change: (inout RenewalResult) -> Void) throws {
        var record = state.read()
        var result = try lastResult(in: record, for: ordered)
        change(&result)
        record.lastResult = result
        try state.write(record)
    }

    /// How the operator skips a wait. The advice also reaches those who have not run the command, in status and alarms.
    var immediateOrder: String { selector.map { "run `kmsctl site renew \($0)`" } ?? "add --force" }

    /// Why the last run failed, with the command that ends the failure.
    package func lastFailure() throws -> CommandFailure? {
        try lastResult(in: state.read()).problem(ofSite: selector ?? key.shellWord)
    }

    /// The advice for names that fail, while the site's other names could be renewed.
    func dropAdvice(after failure: CommandFailure) -> String? {
        switch failure.cause {
        case .failedChallenge(let failed)?, .refusedNames(let failed)?:
            guard let selector, let siteNames, !failed.isEmpty, Set(failed).isStrictSubset(of: siteNames) else {
                return nil
            }
            let options = failed.map { " --drop " + $0.shellWord }.joined()
            return
                "If the site no longer needs \(Output.firstFew(failed)), remove that from server_name on each server, reload"
                + " NGINX, run `kmsctl nginx sync` there, and then `kmsctl site renew \(selector)\(options)`."
        default:
            return nil
        }
    }

    /// Has the certificate's own key sign its revocation, which tells the CA that the key is compromised.
    ///
    /// - Returns: false if the key no longer signs, or the CA has not confirmed it.
    package func revokeWithOwnKey(_ chain: CertificateChain) -> Bool {
        guard let acme else { return false }
        do {
            return try connect().closing { kms in
                guard let version = try kms.version(ofKey: chain.keyName ?? key, for: chain), version.canSign else {
                    return false
                }
                try state.whileLocked {
                    try state.markKeyCompromised(of: chain)
                    try client(acme).revoke(chain) { try kms.sign($0, with: $1, key: version) }
                    try state.markRevoked(chain)
                }
                return true
            }
        } catch {
            Output.note("the key could not revoke serial \(chain.serial) by itself: \(CommandFailure(error).message)")
            return false
        }
    }

    /// Tries the former accounts too, because some CAs let only the account that ordered a certificate revoke it.
    package func revoke(_ chain: CertificateChain, reason: Int) throws {
        guard let acme else { return try issuer.revoke(chain, reason: reason, in: "") }
        var failures: [CommandFailure] = []
        for account in [acme.options.importedAccount] + acme.formerAccounts {
            var settings = acme
            settings.options.importedAccount = account
            do {
                return try state.revoke(chain, reason: reason, with: client(settings))
            } catch let failure as CommandFailure {
                failures.append(failure)
            }
        }
        var failure = failures[0]
        // An account that could not ask may still be the right one.
        if failures.contains(where: { $0.cause != .refusedRevocation }) { failure.cause = nil }
        guard let selector else { throw failure }
        let file = state.unstoredFile(of: chain)
        failure.remedy =
            Path.isTaken(file)
            ? "It is in \(file), so ask its CA to revoke it." : Self.revocationRemedy(for: chain, ofSite: selector)
        throw failure
    }

    package static func revocationRemedy(for chain: CertificateChain, ofSite selector: String) -> String {
        "Save it with `kmsctl cert export --site \(selector) --serial \(chain.serial) --output old.crt`, and ask its CA to revoke it."
    }
}
