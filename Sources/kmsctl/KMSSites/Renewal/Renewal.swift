// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import OpenSSLCrypto

/// One run of a `RenewalJob`.
///
/// Storing the chain is the only step that servers see. Each earlier step is found and reused by the next run: a key
/// version without a certificate, or a certificate in the order's directory.
package final class Renewal {
    package struct Options {
        /// Empty for the names of the current certificate.
        package var names: [AlternativeName] = []
        package var rotatesKey: Bool = false
        /// The name of another key that the site moves to.
        package var newKey: String?
        package var isForced: Bool = false
        package var allowsDowngrade: Bool = false
        /// Whether `names` can lack some of the current ones. No other downgrade is allowed by that.
        package var dropsNames: Bool = false

        package init() {}

        func droppedNames(of current: CertificateChain?) -> CommandFailure? {
            guard !allowsDowngrade, !dropsNames, !names.isEmpty, current?.isPlaceholder != true,
                let dropped = current?.names.notCovered(by: names), !dropped.isEmpty
            else { return nil }
            return CommandFailure(
                .issuance, "--domain lacks \(dropped.text), which the current certificate has", cause: .invalidRequest,
                remedy: "Omit --domain to keep the names. To remove a name, add --force and --allow-downgrade.")
        }
    }

    package struct TestResult {
        package let chain: CertificateChain
        /// The CA that issued it.
        package let server: String
        /// Why a real run would not store it.
        package internal(set) var downgrade: ChainProblem?
        let validation: Validation
    }

    private var job: RenewalJob
    private let keyName: String
    /// The key of the current certificate, if the site moves to another one.
    private let formerKeyName: String?
    private var options: Options
    private var store: ChainStore { job.store }
    private let acme: any ACMEClient
    private var state: RenewalState { job.state }
    private var record: RenewalState.Record = RenewalState.Record()
    private var step: RenewalResult.Step = .check
    /// Nothing is known of a certificate that an earlier run has ordered.
    private var validation: Validation = .reused
    private var keys: KeyVersions = KeyVersions()
    private var history: [CertificateChain] = []
    private var rules: CertificateRules
    private(set) var advice: RenewalAdvice = RenewalAdvice()
    package var onRotation: () -> Void = {}
    /// The stored chain, once it is known.
    package private(set) var current: CertificateChain?
    var names: [AlternativeName] { options.names }

    private static var clockRemedy: String { "Synchronize the clock with NTP (timedatectl set-ntp true)." }

    package init(_ job: RenewalJob, _ options: Options = Options()) {
        self.job = job
        keyName = options.newKey ?? job.key
        formerKeyName = keyName == job.key ? nil : job.key
        self.options = options
        acme = job.client(job.acme)
        rules = job.rules
    }

    /// Returns whether a new certificate was stored.
    package func run() throws -> Bool {
        let isLikeTimer = job.isLikeTimer(options)
        return try state.whileLocked {
            do {
                return try explained(renewIfDue)
            } catch let wait as ServersNotReady {
                throw wait
            } catch {
                let failure = CommandFailure(error)
                // Status asks the KMS itself, so an outage before any order needs no record.
                let isOutage = failure.endsRun && step == .check
                // If the record cannot be written, the first failure is still the one to report.
                if isLikeTimer, !isOutage { try? job.changeResult(for: names) { $0.fail(failure, at: step) } }
                throw failure
            }
        }
    }

    private func renewIfDue() throws -> Bool {
        record = state.read()
        let key = try begin()
        if record.certificate != current?.fingerprint { adoptCurrent() }
        if let current { record.heldUntil = record.endOfHold(of: current, now: rules.now) }
        let isDue = try need().isOrder
        if isDue {
            var advised: [Int64] = []
            if let suggested = record.suggestedTime, suggested <= rules.now {
                advised = record.advisedOrders.suffix(1) + [rules.now]
            }
            try renew(key)
            record.advisedOrders = advised
        } else if let failure = droppedNames {
            Output.note("warning: the next renewal will fail. \(failure.sentence)")
        }
        record.backoff = OrderBackoff()
        record.waitingSince = nil
        if isDue || record.hasFailure {
            var result = try job.lastResult(in: record, for: names)
            if isDue { result.passOrder(validation, at: rules.now) } else { result.passCheck() }
            record.lastResult = result
        }
        if job.recordsChecks {
            // The order can have rotated the key.
            let newest = try isDue ? current?.publicKeyDigest : key.publicKeyDigest()
            record.checked = RenewalState.Check(time: job.rules.now, publicKey: newest ?? "")
        }
        try state.write(record)
        step = .check
        // Retirement uses this machine's clock.
        if options.rotatesKey, store.chainFile == nil, abs(rules.clockCorrection) < 86_400 { try retireOldKeys() }
        return isDue
    }

    /// Orders a certificate and judges it. It rotates, stores and records nothing. The caller holds the state's lock.
    func dryRun() throws -> TestResult {
        try explained {
            let key = try begin()
            if let failure = droppedNames { throw failure }
            try acme.checkReady()
            var request = try withKMS { try CSR(for: options.names, key: key, $0) }
            if try replacesImported(key) {
                // Most CAs issue a real certificate for a test.
                request = try request.forTemporaryKey()
            } else {
                try refuseCompromised(key)
            }
            var chain = try state.withScratchDirectory { try order(request, in: $0) }
            // A test gives up its validations only after its order.
            if validation == .reused { chain = try state.withScratchDirectory { try order(request, in: $0) } }
            if validation == .reused {
                Output.note(
                    "warning: the CA issued a certificate for \(names.text) without challenges, so these are untested")
            }
            return TestResult(
                chain: chain, server: acme.server, downgrade: try checked(chain).downgrade, validation: validation)
        }
    }

    private func explained<Value>(_ body: () throws -> Value) throws -> Value {
        do {
            return try body()
        } catch var failure as CommandFailure {
            failure.remedy = job.remedy(failure, self) ?? failure.remedy
            if let advice = job.dropAdvice(after: failure) {
                failure.remedy = [failure.remedy, advice].compactMap(\.self).joined(separator: " ")
            }
            throw failure
        }
    }

    /// Reads key, chain and names, and sets the clock by the CA's.
    private func begin() throws -> Sobject {
        try store.checkWritable()
        let result = try withKMS { kms -> Sobject in
            guard !options.rotatesKey || store.chainFile == nil || kms.hasVersionIDs else {
                throw CommandFailure(
                    .input, "--new-key with --chain-file needs Azure or Google", remedy: "Omit one of them.")
            }
            current = try store.read(keyName, kms)
            try kms.requireSigningLogin()
            let key = try kms.signingKey(keyName)
            if store.chainFile == nil { try kms.checkRenewable(key: keyName, rotates: options.rotatesKey) }
            if let file = store.chainFile, let current, options.names.isEmpty,
                try kms.version(ofKey: keyName, for: current) == nil
            {
                throw CommandFailure(
                    .input, "\(file) has a certificate of another key, for \(current.names.text)",
                    remedy:
                        "Check the key's name and the file. To replace that certificate, specify its names with --domain."
                )
            }
            if options.names.isEmpty {
                options.names = try (current ?? store.history(keyName, kms).first).map(nextNames) ?? []
            }
            keys.newest = key.publicKeyInfo
            keys.canSign[keys.newest ?? []] = true
            if let current, current.publicKeyInfo != keys.newest {
                history = try store.history(keyName, kms)
                keys.canSign[current.publicKeyInfo] = try kms.version(ofKey: keyName, for: current)?.canSign
            }
            return key
        }
        guard !options.names.isEmpty else {
            throw CommandFailure(
                .input, "\"\(keyName)\" has no certificate to take the names from", remedy: "Specify --domain.")
        }
        advice = acme.advice(on: current)
        // The Date header is rounded down, and older than its arrival.
        if let offset = advice.clockOffset { rules.clockCorrection = offset + 2 }
        if let offset = advice.clockOffset, abs(offset) > 60 {
            Output.note(
                "this machine's clock is \(Output.duration(seconds: abs(offset))) \(offset < 0 ? "ahead of" : "behind")"
                    + " the CA's, so the CA's is used. \(Self.clockRemedy)")
        }
        return result
    }

    /// A new name that the CA refuses must not let the certificate of the other names expire.
    private func nextNames(after chain: CertificateChain) throws -> [AlternativeName] {
        let isUrgent = !chain.isPlaceholder && record.renewalTime(of: chain, now: rules.now) <= rules.now
        if isUrgent, try [.order, .test].contains(job.lastResult(in: record).failedStep) { return chain.names }
        return chain.siteNames.map(AlternativeName.init(text:))
    }

    /// A certificate from elsewhere, such as an imported one, is taken for one of the configured CA.
    private func adoptCurrent() {
        (record.certificate, record.server, record.suggestedTime) = (current?.fingerprint, acme.server, nil)
        record.advisedOrders = []
        record.heldUntil = nil
        record.checked = nil
    }

    private func need() throws -> RenewalNeed {
        var facts = RenewalNeed.Facts(
            current, keys: keys, history: history, wanted: names, server: acme.server, state, record, now: rules.now)
        facts.isForced = options.isForced
        // The CA's advice is read last, because a chain that is replaced anyway need not be valid.
        if case .order(let reason) = RenewalNeed.of(facts), reason != .due { return .order(reason) }
        facts.renewalTime = try current.map(renewalTime)
        return .of(facts)
    }

    /// The time by the CA's latest advice. It fails if only a wrong clock makes the certificate due.
    private func renewalTime(of current: CertificateChain) throws -> Int64 {
        let certificate = try ServerCertificate(current.certificates, rules: rules)
        if let window = advice.window { record.suggestedTime = certificate.renewalTime(in: window) }
        var due = record.renewalTime(of: current, now: rules.now)
        // A CA that wants every new certificate replaced gets at most five orders a day.
        let recent = record.advisedOrders.filter((rules.now - 86_400...rules.now + 3_600).contains)
        if recent.count == 2, due <= rules.now {
            due = min(recent[1] + 7 * 3_600, certificate.renewalTime)
            if due > rules.now {
                Output.note(
                    "the CA asks for a third renewal within a day, which waits until \(Timestamp(seconds: due).rfc3339). To order now, \(job.immediateOrder)"
                )
            }
        }
        guard due <= rules.now else { return due }
        if advice.clockOffset == nil, let time = job.kmsTime(), time + 300 < due {
            throw CommandFailure(
                .input,
                "nothing was ordered, because this machine's clock is \(Output.duration(seconds: rules.now - time)) ahead of the KMS's",
                remedy: Self.clockRemedy)
        }
        return due
    }

    private var droppedNames: CommandFailure? { options.droppedNames(of: current) }

    private func renew(_ key: Sobject) throws {
        if let failure = droppedNames { throw failure }
        let settings = try RenewalState.digest(acme.settings + options.names.map(\.text))
        if record.settings != settings {
            (record.settings, record.lastOrder, record.backoff) = (settings, nil, OrderBackoff())
            record.waitingSince = nil
        }
        var key = key
        let issued = try pending(for: key) ?? obtain(for: &key)
        step = .order
        try withKMS { kms in
            // An import can have come between.
            kms.forgetResponses()
            current = try store.read(keyName, kms)
            var chain = try admitted(issued)
            if options.dropsNames { chain.notes.site?.wantedNames = nil }
            // A rollback needs it.
            if let formerKeyName, let current { chain.setKeyName(formerKeyName, of: current) }
            try store.write(chain, name: keyName, key: key, kms)
            current = chain
        }
        adoptCurrent()
        job.siteNames? = issued.names.map(\.text)
        try state.remove(state.orderDirectory)
    }

    /// A certificate that an earlier run obtained but did not store. Ordering it again would hit the CA's rate limit.
    private func pending(for key: Sobject) throws -> CertificateChain? {
        guard !options.isForced, let ordered = record.lastOrder,
            let chain = state.chains(in: state.orderDirectory).first(where: { $0.isFor(key) }),
            chain.leaf.der != current?.leaf.der
        else { return nil }
        if (try? admitted(chain)) != nil { return chain }
        // If an unverified clock rejected it from the start, it would reject the next one too.
        let due = try ServerCertificate(chain.certificates, rules: rules).renewalTime
        let blamesClock = advice.clockOffset == nil && (due <= ordered || rules.now < chain.validity.lowerBound)
        // Let's Encrypt issues five identical certificates a week.
        let lifetime = (current ?? chain).validity
        let wait = min(2 * 86_400, (lifetime.upperBound - lifetime.lowerBound) / 8)
        return blamesClock || (rules.now - wait...rules.now + 3_600).contains(ordered) ? chain : nil
    }

    private func obtain(for key: inout Sobject) throws -> CertificateChain {
        try acme.checkReady()
        if !options.isForced {
            if let pause = record.backoff.activePause(at: rules.now) { throw waiting(for: pause) }
            let next = record.backoff.nextOrder(at: rules.now)
            guard next <= rules.now else {
                try state.write(record)
                throw CommandFailure(
                    .issuance,
                    "several orders have failed, so the next one waits until \(Timestamp(seconds: next).rfc3339)",
                    remedy: "Fix the cause that the earlier runs logged. To order now, \(job.immediateOrder).")
            }
            try waitForServers()
        }
        step = .order
        if options.rotatesKey, current?.isFor(key) == true {
            key = try withKMS { try $0.rotate(key: keyName) }
            onRotation()
        } else if let rule = job.keyRule, try replacesImported(key) {
            key = try withKMS { try rule.replace(key: keyName, $0) }
        }
        try refuseCompromised(key)
        do {
            let directory = try state.emptied(state.orderDirectory)
            let request = try withKMS { try CSR(for: options.names, key: key, $0) }
            if !options.isForced { record.backoff.count(at: rules.now) }
            record.backoff.pause = nil
            record.lastOrder = rules.now
            try state.write(record)
            return try order(request, in: directory)
        } catch let deferral as OrderDeferral {
            let pause = OrderBackoff.Pause(reason: deferral.reason, end: rules.now + deferral.seconds)
            record.backoff.pause = pause
            try state.write(record)
            throw waiting(for: pause)
        }
    }

    private func replacesImported(_ key: Sobject) throws -> Bool {
        guard let rule = job.keyRule else { return false }
        return try withKMS { try rule.replaces(key, names: options.names, current: current, rules: rules, $0) }
    }

    private func refuseCompromised(_ key: Sobject) throws {
        guard try state.isCompromised(publicKey: key.publicKeyDigest()) else { return }
        throw CommandFailure(
            .refused, "nothing was ordered, because the key \"\(keyName)\" was reported to the CA as compromised",
            remedy: job.stolenKeyRemedy)
    }

    /// An order that the web servers cannot validate would only count against the CA's limits.
    private func waitForServers() throws {
        guard let (servers, seconds) = try job.serverWait(options.names.map(\.text), current) else { return }
        let start: Int64 = record.waitingSince ?? rules.now
        record.waitingSince = start
        try state.write(record)
        if (rules.now - seconds...rules.now + 60).contains(start) { throw ServersNotReady(servers: servers) }
    }

    private func waiting(for pause: OrderBackoff.Pause) -> CommandFailure {
        let time = Timestamp(seconds: max(pause.end, record.backoff.nextOrder(at: rules.now))).rfc3339
        return CommandFailure(
            .issuance, "\(pause.reason), so the next order waits until \(time)", cause: .invalidRequest,
            remedy: "The first run after that time orders again. To order now, \(job.immediateOrder).")
    }

    private func order(_ request: CSR, in directory: String) throws -> CertificateChain {
        validation = try acme.order(request.pem, for: options.names, in: directory)
        guard let chain = state.chains(in: directory).first(where: { $0.publicKeyInfo == request.publicKey }) else {
            throw refusal("lego saved no certificate that matches the key")
        }
        return chain
    }

    private func admitted(_ chain: CertificateChain) throws -> CertificateChain {
        let replacement = try checked(chain)
        let isIntended = options.allowsDowngrade || (options.dropsNames && replacement.downgrade == nil)
        do {
            return try rules.admit(chain, replacing: current, allowsDowngrade: isIntended)
        } catch let failure as CommandFailure {
            throw CommandFailure(
                .issuance, failure.message, cause: .downgrade,
                remedy: (failure.remedy ?? "") + " For a test, use --dry-run.")
        }
    }

    /// Refuses a certificate that is not what was ordered.
    private func checked(_ chain: CertificateChain) throws -> Replacement {
        var replacement = Replacement(of: current, by: chain, rules: rules)
        if options.dropsNames { replacement.usedNames = options.names }
        if let flaw = replacement.flaw { throw refusal(flaw.message) }
        let missing = Set(options.names).subtracting(chain.alternativeNames)
        guard missing.isEmpty else {
            throw refusal("it lacks a requested name: \(options.names.filter(missing.contains).text)")
        }
        guard try ServerCertificate(chain.certificates, rules: rules).untilRenewal > 0 else {
            throw refusal("it is already due for renewal")
        }
        return replacement
    }

    private func refusal(_ reason: String) -> CommandFailure {
        CommandFailure(
            .issuance, "the new certificate was not stored: \(reason)",
            remedy:
                "Check the CA, lego's options and this machine's clock. To order another one now, \(job.immediateOrder)."
        )
    }

    private func retireOldKeys() throws {
        do {
            try withKMS { kms in
                guard let current else { return }
                let site = StoredSite(
                    key: keyName, groupID: try kms.key(keyName).groupID, chain: current, storedAt: nil)
                let run = try RotationRun(
                    site, for: .timer, renewer: nil, alwaysRetires: true, now: { self.rules.now }, connect: { kms })
                _ = try run.advance()
            }
        } catch var failure as CommandFailure {
            failure.message = "the stored certificate is current, but the old key was not retired: " + failure.message
            throw failure
        }
    }

    private func withKMS<Result>(_ body: (any KeyManager) throws -> Result) throws -> Result {
        try job.connect().closing { kms in
            // The first response shows which node serves.
            let name = try kms.key(keyName).name
            guard !kms.isAtFallbackNode else {
                throw CommandFailure(
                    .unreachable, "the first KMS endpoint is unreachable, and a renewal on a standby would be lost",
                    remedy: "Try again later. If the nodes share their data, select one with --endpoint.")
            }
            guard name == keyName || store.chainFile != nil else {
                throw CommandFailure(.input, "\"\(keyName)\" is not the key's name", remedy: "Use \(name ?? "it").")
            }
            return try body(kms)
        }
    }
}
