// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import Glibc
import KMSAdmin
import KMSChains
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// Installs the current chain and key reference of one site.
///
/// Key reference and chain share one file, so one rename replaces both. FILE.previous holds the old content until the
/// new one is served. If it exists at the start, an earlier run failed or was interrupted, and this one completes it.
package final class Deployment {
    package enum Outcome {
        case unchanged, deployed
        /// The file is in place, but the agent has not seen that it is served.
        case installed
    }

    private let name: String
    private let store: ChainStore
    private var server: any DeploymentTarget
    private let rules: CertificateRules
    private let connect: Connect
    private let file: String
    private var previous: String { FileTransaction.backup(of: file) }
    /// The last chain that clients were found to get.
    private var observed: CertificateChain?
    /// What was served at the start; nil if the file is new.
    private var before: Served?

    package private(set) var result: Result<Outcome, CommandFailure> = .success(.unchanged)
    /// The name of the chain's key. A chain file can name another one than the site's.
    package private(set) var keyName: String
    package var allowsDowngrade: Bool = false
    /// Whether any stored chain is better than none, even an expired or outdated one. A server needs the file to start.
    package var fillsGap: Bool = false
    /// Whether this machine serves a later certificate of its own than this chain of the key.
    package var isReplacedHere: (_ stored: CertificateChain, _ key: String) -> Bool = { _, _ in false }

    package init(
        key: String, store: ChainStore, output: String, server: any DeploymentTarget, rules: CertificateRules,
        connect: @escaping Connect
    ) {
        (name, self.store, file) = (key, store, Path.target(of: output))
        (self.server, self.rules, self.connect) = (server, rules, connect)
        keyName = key
    }

    /// The chain that clients get. Without a handshake, it is the last one that the server loaded.
    package var served: CertificateChain? {
        observed ?? (try? CertificateChain(file: PrivateFile.exists(previous) ? previous : file))
    }

    package func run() throws -> Outcome {
        try writing { try PrivateFile.checkPlace(file) }
        // The agents of other sites wait, so that their tests and reloads never see an untested file.
        return try DirectoryLock.holding(Path.parent(of: file), isInherited: false) {
            server = try server.reread()
            let transaction = Transaction(server)
            if try prepare(in: transaction) { try Self.activate([self], in: transaction) }
            return try result.get()
        }
    }

    /// Only writes the file, for a server that does not use it yet.
    package func install() throws {
        _ = try prepare(in: Transaction(server))
        try writing { _ = try PrivateFile.remove(previous) }
    }

    /// Updates the file, and returns whether the server must load it.
    func prepare(in transaction: Transaction) throws -> Bool {
        result = .success(.unchanged)
        try writing {
            for path in [file, previous] {
                try PrivateFile.checkPlace(path)
                try Self.checkContent(of: path)
            }
        }
        let installed = (try? CertificateChain(file: file)).flatMap { $0.isPlaceholder ? nil : $0 }
        let initial = installed.map(check)
        before = initial.map { observe($0.now(), by: $0) }
        if let content = try connect().closing({ try newContent($0, replacing: installed) }) {
            try writing { try transaction.stage(content, in: file) }
            for warning in server.warnings(about: file) { Output.note("warning: " + warning) }
        }
        if hasValidPredecessor { transaction.restoreOnFailure(file) }
        if !PrivateFile.exists(previous), let before, let initial {
            guard let failure = initial.failure(before) else { return false }
            if case .unused = before { throw failure }
            for case let problem? in initial.endangered.map({ downgrade(from: $0, to: initial.chain) }) {
                throw CommandFailure(
                    .data,
                    "NGINX was not reloaded, because \(file) does not suit a server block that uses it: \(problem.message)",
                    remedy: "Check which blocks use the file. If the change is intended, reload NGINX yourself.")
            }
        }
        return true
    }

    /// Fails if the file has anything that a deployment must not overwrite.
    package static func checkContent(of path: String) throws {
        try PrivateFile.checkContent(
            of: path, isOnly: "a key reference and its chain", labels: ["PKCS#11 PROVIDER URI", "CERTIFICATE"])
    }

    /// Tests and reloads once, and sets the result of each prepared deployment.
    ///
    /// - Returns: false if the configuration test failed.
    @discardableResult
    static func activate(_ all: [Deployment], in transaction: Transaction) throws -> Bool {
        do {
            try transaction.test()
        } catch {
            for one in all { one.result = .failure(one.rejection(by: error)) }
            try transaction.rollBack()
            return false
        }
        let server = try transaction.server.reread()
        let reload: Reload
        do {
            reload = try transaction.reload(watchingWorkers: all.contains { server.replacesWorkers(for: $0.file) })
        } catch var failure {
            failure.message = "\(Output.firstFew(all.map(\.file))) is installed, but \(failure.message)"
            throw failure
        }
        var broken: [Deployment] = []
        for one in all {
            one.server = server
            one.conclude { try one.confirm(reload) { broken.append(one) } }
        }
        if !broken.isEmpty, let second = try transaction.rollBack(only: Set(broken.map(\.file))) {
            for one in broken { _ = try one.check(CertificateChain(file: one.file)).after(second) }
        }
        return true
    }

    private func conclude(_ body: () throws -> Outcome) {
        result = Result(catching: body).mapError { CommandFailure($0) }
    }

    private func confirm(_ reload: Reload, rollBack: () -> Void) throws -> Outcome {
        let check = check(try CertificateChain(file: file))
        let (old, new) = (try? CertificateChain(file: previous).keyKind, check.chain.keyKind)
        var finding = check.after(reload)
        if case .served = finding, Set([old?.objectType, new?.objectType]) == [.ec, .rsa] {
            finding = check.failureWithTLS12(server.control) ?? finding
        }
        finding = observe(finding, by: check)
        var outcome = Outcome.installed
        switch (finding, before) {
        case (.served, _): outcome = .deployed
        case (.unknown(let reason), _): Output.note("not confirmed that \(file) is served: \(reason)")
        // A server can neither name a file nor start with it before it exists.
        case (.unused, nil), (.stopped, nil):
            if let failure = check.failure(finding) { Output.note("\(failure.message). \(failure.remedy ?? "")") }
        case (.handshakeFailed(let probe, let failure), .served?) where hasValidPredecessor:
            rollBack()
            throw CommandFailure(
                .unreachable,
                "with the new certificate, the handshake with \(probe.text) failed: \(failure.reason); \(file) was rolled back",
                remedy: remedyOfRollback(from: new, to: old) + " The next run tries again.")
        default: if let failure = check.failure(finding) { throw failure }
        }
        try writing { _ = try PrivateFile.remove(previous) }
        return outcome
    }

    private func remedyOfRollback(from new: KeyKind?, to old: KeyKind?) -> String {
        guard let new = new?.name, let old = old?.name, new != old else {
            return "See the server's error log, and run `kmsctl doctor`."
        }
        return "The new key is \(new), so allow that in the server's ciphers and signature algorithms. Or run "
            + "`kmsctl site rotate \(name.shellWord) --key-type \(old)` where the site is renewed."
    }

    private func check(_ chain: CertificateChain) -> any ServedCheck { server.check(chain, in: file) }

    private func observe(_ finding: Served, by check: any ServedCheck) -> Served {
        switch finding {
        case .served: observed = check.chain
        case .other(_, let other): observed = other
        case .unused: observed = check.configured.first?.chain
        default: break
        }
        return finding
    }

    /// Returns nil if the file is up to date.
    package func newContent(_ kms: any KeyManager, replacing installed: CertificateChain?) throws -> [UInt8]? {
        let chain = try store.current(name, kms)
        if kms.isAtFallbackNode, let installed, installed.expiry > chain.expiry {
            Output.note("the standby KMS has an older certificate, which is ignored")
            return nil
        }
        if store.isRemote, let installed { try refuseOutdated(chain, installed: installed, kms) }
        if store.chainFile == nil, !fillsGap { try refuseSnapshot(chain) }
        let found = try kms.key(for: chain, ofSite: name)
        let key: Sobject = found.key
        keyName = found.name
        guard let reference = try kms.view(key).reference() else { throw CommandFailure.keyMismatch }
        guard key.isUsable else {
            throw CommandFailure(
                .data, "the certificate's key \"\(key.name ?? name)\" is disabled or not active",
                remedy: "Enable it, or obtain a certificate for an active key.")
        }
        guard !chain.isPlaceholder || (installed == nil && fillsGap) else {
            throw CommandFailure(
                .data, "the key \"\(name)\" has only a placeholder certificate yet",
                remedy: "Repeat `kmsctl site add`, which says what it waits for.")
        }
        let replacement = Replacement(of: installed, by: chain, rules: rules)
        let acceptsExpired = fillsGap && installed == nil && chain.expiry < rules.now
        if !acceptsExpired, !chain.isPlaceholder, let flaw = replacement.flaw { throw CommandFailure(flaw) }
        let content = Array(reference.utf8) + (try replacement.chain.pem())
        guard (try? GivenFile(path: file).bytes) != content else { return nil }
        if let installed, !allowsDowngrade, let problem = replacement.downgrade {
            try checkDecision(on: problem, stored: chain, installed: installed, kms)
        }
        if installed == nil {
            // The operator is about to switch the site to this file. Of several blocks, any may be the intended one.
            let problems = check(chain).configured.filter { !$0.chain.isPlaceholder }.map {
                downgrade(from: $0, to: chain)
            }
            if let problem = problems.first ?? nil, !problems.contains(where: { $0 == nil }) { throw refusal(problem) }
        }
        if let notice = replacement.notice { Output.note(notice) }
        // The configuration test does not sign, so it would miss a lacking permission.
        try kms.testSignature(with: key)
        return content
    }

    /// The credential cannot read the servers' reports, but this machine can be the site's web server.
    private func refuseSnapshot(_ chain: CertificateChain) throws {
        guard chain.isReplaceableByServers else { return }
        if chain.standing == .current, !isReplacedHere(chain, name) { return }
        throw CommandFailure.outdatedChain(ofKey: name, server: chain.notes.site?.adoptedBy)
    }

    /// A cache or an old copy must not bring back an earlier chain. After a rollback, the file lists the installed one.
    private func refuseOutdated(_ chain: CertificateChain, installed: CertificateChain, _ kms: any KeyManager) throws {
        guard !allowsDowngrade, installed.isNewer(than: chain), installed.validity.contains(rules.now),
            !chain.history.contains(where: { $0.leaf.der == installed.leaf.der })
        else { return }
        // A chain whose key no longer signs is worse than an older one.
        guard try kms.version(ofKey: installedKeyName, for: installed)?.canSign == true else { return }
        throw CommandFailure(
            .data, "\(store.chainFile ?? name) has an older certificate than \(file), which was not changed",
            remedy: "Publish the current chain file. If the change is intended, add --allow-downgrade.")
    }

    /// Refuses a downgrade that no operator has allowed since the installed certificate was issued.
    private func checkDecision(
        on problem: ChainProblem, stored: CertificateChain, installed: CertificateChain, _ kms: any KeyManager
    ) throws {
        guard try installed.names.overlap(stored.names) || kms.version(ofKey: name, for: installed) != nil else {
            throw CommandFailure(
                .data, "\(file) belongs to another site (\(installed.names.text)), and was not changed",
                remedy:
                    "If that is the wrong file, check the key's name and --output. To overwrite it, add --allow-downgrade,"
                    + " as in `kmsctl nginx sync --site \(name.shellWord) --allow-downgrade`.")
        }
        guard !isAllowed(stored, over: installed) else { return }
        var problem: ChainProblem = problem
        if problem.cause == .droppedName, stored.notes.site?.renewal == .renewer {
            let names: [String] = (stored.names + installed.names).map(\.text.shellWord).unique
            let remedy: String = "On the renewer, run `kmsctl site add \(names.joined(separator: " "))`."
            problem = ChainProblem(.droppedName, problem.message, remedy: remedy)
        }
        guard try hasLostKey(installed, kms) else { throw refusal(problem) }
        Output.noteOnce(
            "warning: the KMS has lost the key of \(file), so the stored chain replaces it, although \(problem.message). "
                + problem.remedy)
    }

    /// Whether the installed chain serves no client, as after a restore. The handshake rules out that this is the wrong KMS.
    private func hasLostKey(_ installed: CertificateChain, _ kms: any KeyManager) throws -> Bool {
        guard case .handshakeFailed? = before, installedKeyName == name, !kms.isAtFallbackNode else { return false }
        return try kms.version(ofKey: name, for: installed) == nil
    }

    private var installedKeyName: String {
        KeyFileKind.referenceURI(inFile: file).flatMap { ReferenceURI($0).keyName(expected: name) } ?? name
    }

    private func isAllowed(_ stored: CertificateChain, over old: CertificateChain) -> Bool {
        allowsDowngrade || old.expiry < rules.now || stored.allowsDowngrade(from: old)
    }

    private func downgrade(from old: ServedCheck.Predecessor, to new: CertificateChain) -> ChainProblem? {
        var replacement = Replacement(of: old.chain, by: new, rules: rules)
        replacement.usedNames = old.names
        return isAllowed(new, over: old.chain) ? nil : replacement.downgrade
    }

    private func refusal(_ problem: ChainProblem) -> CommandFailure {
        CommandFailure(
            .data, "\(problem.message); \(file) was not written",
            remedy:
                "\(problem.remedy) If the change is intended, add --allow-downgrade to `cert renew --force` or `cert import --replace`."
        )
    }

    /// Only a valid chain is restored. Otherwise two sites without a usable file would undo each other's repair forever.
    private var hasValidPredecessor: Bool {
        (try? CertificateChain(file: previous)).map { $0.expiry > rules.now } ?? false
    }

    private func rejection(by test: CommandFailure) -> CommandFailure {
        let outcome = hasValidPredecessor ? "rolled back" : "kept, because it has no valid predecessor"
        return CommandFailure(
            test.code, "\(test.message); \(file) was \(outcome)",
            remedy: "\(test.remedy ?? "") The next run tries again.")
    }

    /// Gives file errors the agents' exit code for them.
    private func writing(_ body: () throws -> Void) throws {
        do {
            try body()
        } catch let failure as CommandFailure {
            throw CommandFailure(.cannotCreate, failure.message, remedy: failure.remedy)
        }
    }
}
