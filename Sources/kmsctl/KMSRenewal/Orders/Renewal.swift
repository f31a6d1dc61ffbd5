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
    private var job: RenewalJob
    private let keyName: String
    /// The key of the current certificate, if the site moves to another one.
    private let formerKeyName: String?
    private var options: Options
    private var store: ChainStore { job.store }
    private let issuer: any Issuer
    private var state: RenewalState { job.state }
    private var record: RenewalState.Record = RenewalState.Record()
    private var step: RenewalResult.Step = .check
    /// Nothing is known of a certificate that an earlier run has ordered.
    private var validation: Validation = .reused
    private var keys: KeyVersions = KeyVersions()
    private var history: [CertificateChain] = []
    private var rules: CertificateRules
    package private(set) var advice: RenewalAdvice = RenewalAdvice()
    package var onRotation: () -> Void = {}
    /// The stored chain, once it is known.
    package private(set) var current: CertificateChain?
    package var names: [AlternativeName] { options.names }

    private var wording: RenewalWording { RenewalWording(key: keyName, immediateOrder: job.immediateOrder) }

    package init(_ job: RenewalJob, _ options: Options = Options()) {
        self.job = job
        keyName = options.newKey ?? job.key
        formerKeyName = keyName == job.key ? nil : job.key
        self.options = options
        issuer = job.issuer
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
            let advisedOrders = advisedOrdersWithThisOne
            try renew(key)
            record.advisedOrders = advisedOrders
        } else if let failure = droppedNames {
            Output.note("warning: the next renewal will fail. \(failure.sentence)")
        }
        try recordSuccess(hasOrdered: isDue, key)
        step = .check
        // Retirement uses this machine's clock.
        let hasUsableClock = abs(rules.clockCorrection) < 86_400
        if options.rotatesKey, store.chainFile == nil, hasUsableClock { try retireOldKeys() }
        return isDue
    }

    /// The times of the last two orders, if the CA has asked for this one. Otherwise the count begins again.
    private var advisedOrdersWithThisOne: [Int64] {
        guard let suggested = record.suggestedTime, suggested <= rules.now else { return [] }
        return record.advisedOrders.suffix(1) + [rules.now]
    }

    private func recordSuccess(hasOrdered: Bool, _ key: Sobject) throws {
        record.backoff = OrderBackoff()
        record.waitingSince = nil
        if hasOrdered || record.hasFailure {
            var result = try job.lastResult(in: record, for: names)
            if hasOrdered { result.passOrder(validation, at: rules.now) } else { result.passCheck() }
            record.lastResult = result
        }
        if job.recordsChecks {
            // The order can have rotated the key.
            let newest = try hasOrdered ? current?.publicKeyDigest : key.publicKeyDigest()
            record.checked = RenewalState.Check(time: job.rules.now, publicKey: newest ?? "")
        }
        try state.write(record)
    }

    /// Orders a certificate and judges it. It rotates, stores and records nothing. The caller holds the state's lock.
    func dryRun() throws -> TestResult {
        try explained {
            let key = try begin()
            if let failure = droppedNames { throw failure }
            try issuer.checkReady()
            if try !replacesImported(key) { try refuseCompromised(key) }
            // Most CAs issue a real certificate for a test, so the site's key only shows that it signs a CSR.
            let request = try withKMS { try CSR(for: options.names, key: key, $0) }.forTemporaryKey()
            var chain = try state.withScratchDirectory { try order(request, in: $0) }
            // A test gives up its validations only after its order.
            if validation == .reused { chain = try state.withScratchDirectory { try order(request, in: $0) } }
            if validation == .reused { Output.note(wording.untested(names)) }
            return TestResult(
                chain: chain, server: issuer.server, downgrade: try checked(chain).downgrade, validation: validation)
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
        let key = try withKMS { kms in
            let key = try readKeyAndChain(kms)
            if options.names.isEmpty { options.names = try storedNames(kms) }
            try readVersions(newest: key, kms)
            return key
        }
        guard !options.names.isEmpty else { throw wording.lackOfNames }
        advice = issuer.advice(on: current)
        if let offset = advice.clockOffset {
            // The Date header is rounded down, and older than its arrival.
            rules.clockCorrection = offset + 2
            if abs(offset) > 60 { Output.note(wording.clockDiffers(by: offset)) }
        }
        return key
    }

    private func readKeyAndChain(_ kms: any KeyManager) throws -> Sobject {
        let hasChainFile = store.chainFile != nil
        if options.rotatesKey, hasChainFile, !kms.hasVersionIDs { throw wording.rotationWithChainFile }
        current = try store.read(keyName, kms)
        try kms.requireSigningLogin()
        let key = try kms.signingKey(keyName)
        if !hasChainFile { try kms.checkRenewable(key: keyName, rotates: options.rotatesKey) }
        return key
    }

    /// The names of the current certificate, or else of the last one. A mistyped file must not lend its names to this key.
    private func storedNames(_ kms: any KeyManager) throws -> [AlternativeName] {
        if let file = store.chainFile, let current, try kms.version(ofKey: keyName, for: current) == nil {
            throw wording.otherKeysChain(current, in: file)
        }
        guard let chain = try current ?? store.history(keyName, kms).first else { return [] }
        return try nextNames(after: chain)
    }

    private func readVersions(newest: Sobject, _ kms: any KeyManager) throws {
        keys.newest = newest.publicKeyInfo
        keys.canSign[keys.newest ?? []] = true
        guard let current, current.publicKeyInfo != keys.newest else { return }
        history = try store.history(keyName, kms)
        keys.canSign[current.publicKeyInfo] = try kms.version(ofKey: keyName, for: current)?.canSign
    }

    /// A new name that the CA refuses must not let the certificate of the other names expire.
    private func nextNames(after chain: CertificateChain) throws -> [AlternativeName] {
        let isUrgent = !chain.isPlaceholder && record.renewalTime(of: chain, now: rules.now) <= rules.now
        if isUrgent, try [.order, .test].contains(job.lastResult(in: record).failedStep) { return chain.names }
        return chain.siteNames.map(AlternativeName.init(text:))
    }

    /// A certificate from elsewhere, such as an imported one, is taken for one of the configured CA.
    private func adoptCurrent() { record.adopt(current, from: issuer.server) }

    private func need() throws -> RenewalNeed {
        var facts = RenewalNeed.Facts(
            current, keys: keys, history: history, wanted: names, server: issuer.server, state, record, now: rules.now)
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
            if due > rules.now { Output.note(wording.thirdRenewal(waitsUntil: due)) }
        }
        let isClockUnverified = advice.clockOffset == nil
        if due <= rules.now, isClockUnverified, let kmsTime = job.kmsTime(), kmsTime + 300 < due {
            throw wording.clockIsAhead(by: rules.now - kmsTime)
        }
        return due
    }

    private var droppedNames: CommandFailure? { options.droppedNames(of: current) }

    private func renew(_ key: Sobject) throws {
        if let failure = droppedNames { throw failure }
        let settings = try RenewalState.digest(issuer.settings + options.names.map(\.text))
        if record.settings != settings {
            record.settings = settings
            record.lastOrder = nil
            record.backoff = OrderBackoff()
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
            // Such a store has only the last few chains.
            if store.chainFile != nil || !kms.hasPagedInventory { try state.keepUnstored(at: rules.now, and: current) }
            try store.write(chain, name: keyName, key: key, kms)
            current = chain
        }
        adoptCurrent()
        if options.dropsNames { try issuer.keep(names: options.names) }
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
        let wasNeverUsable = due <= ordered || rules.now < chain.validity.lowerBound
        if advice.clockOffset == nil, wasNeverUsable { return chain }
        // Let's Encrypt issues five identical certificates a week.
        let lifetime = (current ?? chain).validity
        let wait = min(2 * 86_400, (lifetime.upperBound - lifetime.lowerBound) / 8)
        let isRecent = (rules.now - wait...rules.now + 3_600).contains(ordered)
        return isRecent ? chain : nil
    }

    private func obtain(for key: inout Sobject) throws -> CertificateChain {
        try issuer.checkReady()
        // Only an ACME CA has rate limits and challenges.
        if !options.isForced, job.acme != nil {
            try waitAfterFailures()
            try waitForServers()
        }
        step = .order
        if options.rotatesKey, current?.isFor(key) == true {
            key = try withKMS { try $0.rotate(key: keyName) }
            onRotation()
        } else if let rule = job.keyRule, try replacesImported(key) {
            key = try withKMS { [key] in try rule.replace(key, named: keyName, current?.notes.site, $0) }
        }
        try refuseCompromised(key)
        do {
            try state.keepUnstored(at: rules.now)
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

    private func waitAfterFailures() throws {
        if let pause = record.backoff.activePause(at: rules.now) { throw waiting(for: pause) }
        let next = record.backoff.nextOrder(at: rules.now)
        guard next > rules.now else { return }
        try state.write(record)
        throw wording.backoff(until: next)
    }

    private func replacesImported(_ key: Sobject) throws -> Bool {
        guard let rule = job.keyRule else { return false }
        return try withKMS { try rule.replaces(key, names: options.names, current: current, rules: rules, $0) }
    }

    private func refuseCompromised(_ key: Sobject) throws {
        guard try state.isCompromised(publicKey: key.publicKeyDigest()) else { return }
        throw wording.compromisedKey(remedy: job.stolenKeyRemedy)
    }

    /// An order that the web servers cannot validate would only count against the CA's limits.
    private func waitForServers() throws {
        guard let (servers, seconds) = try job.serverWait(options.names.map(\.text), current) else { return }
        let start = record.waitingSince ?? rules.now
        record.waitingSince = start
        try state.write(record)
        let isStillWaiting = (rules.now - seconds...rules.now + 60).contains(start)
        if isStillWaiting { throw ServersNotReady(servers: servers) }
    }

    private func waiting(for pause: OrderBackoff.Pause) -> CommandFailure {
        wording.pause(pause.reason, until: max(pause.end, record.backoff.nextOrder(at: rules.now)))
    }

    private func order(_ request: CSR, in directory: String) throws -> CertificateChain {
        validation = try issuer.order(request, for: options.names, in: directory)
        guard let chain = state.chains(in: directory).first(where: { $0.publicKeyInfo == request.publicKey }) else {
            throw wording.refusal(.otherKey)
        }
        return chain
    }

    private func admitted(_ chain: CertificateChain) throws -> CertificateChain {
        let replacement = try checked(chain)
        let isIntended = options.allowsDowngrade || (options.dropsNames && replacement.downgrade == nil)
        do {
            return try rules.admit(chain, replacing: current, allowsDowngrade: isIntended)
        } catch let failure as CommandFailure {
            throw wording.downgrade(failure)
        }
    }

    /// Refuses a certificate that is not what was ordered.
    private func checked(_ chain: CertificateChain) throws -> Replacement {
        var replacement = Replacement(of: current, by: chain, rules: rules)
        if options.dropsNames { replacement.usedNames = options.names }
        if let flaw = replacement.flaw { throw wording.refusal(.flaw(flaw)) }
        let missing = Set(options.names).subtracting(chain.alternativeNames)
        guard missing.isEmpty else { throw wording.refusal(.missingNames(options.names.filter(missing.contains))) }
        guard try ServerCertificate(chain.certificates, rules: rules).untilRenewal > 0 else {
            throw wording.refusal(.alreadyDue)
        }
        return replacement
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
            guard !kms.isAtFallbackNode else { throw wording.standby }
            guard name == keyName || store.chainFile != nil else { throw wording.otherName(name) }
            return try body(kms)
        }
    }
}
