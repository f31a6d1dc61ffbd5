// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import Glibc
import KMSAdmin
import KMSChains
import KMSModel
import KMSNginx
import KMSSupport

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
    private let server: WebServer
    private let rules: CertificateRules
    private let connect: Connect
    private let file: String
    private var previous: String { file + ".previous" }
    /// The last chain that clients were found to get.
    private var observed: CertificateChain?
    /// What was served at the start; nil if the file is new.
    private var before: ServedCheck.Finding?
    private var uses: CertificateUses?
    private(set) var result: Result<Outcome, CommandFailure> = .success(.unchanged)
    package var allowsDowngrade: Bool = false

    package init(
        key: String, store: ChainStore, output: String, server: WebServer, rules: CertificateRules,
        connect: @escaping Connect
    ) {
        (name, self.store, file) = (key, store, Path.target(of: output))
        (self.server, self.rules, self.connect) = (server, rules, connect)
    }

    /// The chain that clients get. Without a handshake, it is the last one that the server loaded.
    package var served: CertificateChain? {
        observed ?? (try? CertificateChain(file: PrivateFile.exists(previous) ? previous : file))
    }

    package func run() throws -> Outcome {
        try writing { try PrivateFile.checkPlace(file) }
        // The agents of other sites wait, so that their tests and reloads never see an untested file.
        return try DirectoryLock.holding(Path.parent(of: file), isInherited: false) {
            if try prepare(server.uses()) { try Self.activate([self], in: server) }
            return try result.get()
        }
    }

    /// Updates the file, and returns whether the server must load it.
    func prepare(_ uses: CertificateUses?) throws -> Bool {
        (self.uses, result) = (uses, .success(.unchanged))
        try writing {
            for path in [file, previous] {
                try PrivateFile.checkPlace(path)
                try PrivateFile.checkContent(
                    of: path, isOnly: "a key reference and its chain", labels: ["PKCS#11 PROVIDER URI", "CERTIFICATE"])
            }
        }
        let installed = try? CertificateChain(file: file)
        let initial = installed.map(check)
        before = initial.map { observe($0.now(), by: $0) }
        if let content = try connect().closing({ try newContent($0, replacing: installed) }) {
            try writing {
                if !PrivateFile.exists(previous) {
                    try PrivateFile.write((try? GivenFile(path: file).bytes) ?? [], to: previous, mode: 0o644)
                }
                try PrivateFile.write(content, to: file, mode: 0o644)
            }
        }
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

    /// Tests and reloads once, and sets the result of each prepared deployment.
    ///
    /// - Returns: false if the configuration test failed.
    @discardableResult
    static func activate(_ all: [Deployment], in server: WebServer) throws -> Bool {
        let seconds: Int
        do {
            seconds = try server.test()
        } catch {
            for one in all { one.conclude { throw try one.rollBack(after: error) } }
            return false
        }
        let uses = try server.uses()
        let nginx =
            all.contains { uses?.isDynamic == true || uses?.contains($0.file) == true } ? uses?.configuration : nil
        func reload() throws -> WebServer.Reload {
            do {
                return try server.reload(nginx, seconds: seconds)
            } catch {
                throw CommandFailure(
                    .unreachable,
                    "\(Output.firstFew(all.map(\.file))) is installed, but the reload command \(error.reason)",
                    remedy: "Start the server if it is stopped. The next run reloads it.")
            }
        }
        let first = try reload()
        var restored: [Deployment] = []
        for one in all {
            one.uses = uses
            one.conclude { try one.confirm(first) { restored.append(one) } }
        }
        guard !restored.isEmpty else { return true }
        let second = try reload()
        for one in restored { _ = try one.check(CertificateChain(file: one.file)).after(second) }
        return true
    }

    private func conclude(_ body: () throws -> Outcome) {
        result = Result(catching: body).mapError { CommandFailure($0) }
    }

    private func confirm(_ reload: WebServer.Reload, onRestore: () -> Void) throws -> Outcome {
        let check = check(try CertificateChain(file: file))
        let finding = observe(check.after(reload), by: check)
        var outcome = Outcome.installed
        switch (finding, before) {
        case (.served, _): outcome = .deployed
        case (.unknown(let reason), _): Output.note("not confirmed that \(file) is served: \(reason)")
        // NGINX can neither name a file nor start with it before it exists.
        case (.unused, nil), (.stopped, nil):
            if let failure = check.failure(finding) { Output.note("\(failure.message). \(failure.remedy ?? "")") }
        case (.handshakeFailed(let probe, let reason), .served?) where try restore():
            onRestore()
            throw CommandFailure(
                .unreachable,
                "with the new certificate, the handshake with \(probe.text) failed: \(reason); \(file) was rolled back",
                remedy: "See the server's error log, and run `kmsctl doctor`. The next run tries again.")
        default: if let failure = check.failure(finding) { throw failure }
        }
        try writing { _ = try PrivateFile.remove(previous) }
        return outcome
    }

    private func check(_ chain: CertificateChain) -> ServedCheck {
        ServedCheck(file: file, chain: chain, server: server, uses: uses)
    }

    private func observe(_ finding: ServedCheck.Finding, by check: ServedCheck) -> ServedCheck.Finding {
        switch finding {
        case .served: observed = check.chain
        case .other(_, let other): observed = other
        case .unused: observed = check.configured.first?.chain
        default: break
        }
        return finding
    }

    /// Returns nil if the file is up to date.
    private func newContent(_ kms: any KeyManager, replacing installed: CertificateChain?) throws -> [UInt8]? {
        let chain = try store.current(name, kms)
        if kms.isAtFallbackNode, let installed, installed.expiry > chain.expiry {
            Output.note("the standby KMS has an older certificate, which is ignored")
            return nil
        }
        guard let key = try kms.version(ofKey: name, for: chain), let reference = try kms.view(key).reference() else {
            throw CommandFailure.keyMismatch
        }
        guard key.isUsable else {
            throw CommandFailure(
                .data, "the certificate's key \"\(key.name ?? name)\" is disabled or not active",
                remedy: "Enable it, or obtain a certificate for an active key.")
        }
        let replacement = Replacement(of: installed, by: chain, rules: rules)
        if let flaw = replacement.flaw { throw CommandFailure(flaw) }
        let content = Array(reference.utf8) + (try replacement.chain.pem())
        guard (try? GivenFile(path: file).bytes) != content else { return nil }
        if let installed, !allowsDowngrade, let problem = replacement.downgrade {
            try checkDecision(on: problem, stored: chain, installed: installed, kms)
        }
        if installed == nil, server.isNginx {
            // The operator is about to switch the site to this file. Of several blocks, any may be the intended one.
            let problems = check(chain).configured.map { downgrade(from: $0, to: chain) }
            if let problem = problems.first ?? nil, !problems.contains(where: { $0 == nil }) { throw refusal(problem) }
        }
        if let notice = replacement.notice { Output.note(notice) }
        // The configuration test does not sign, so it would miss a lacking permission.
        try kms.testSignature(with: key)
        return content
    }

    /// Refuses a downgrade that no operator has allowed since the installed certificate was issued.
    private func checkDecision(
        on problem: ChainProblem, stored: CertificateChain, installed: CertificateChain, _ kms: any KeyManager
    ) throws {
        guard try installed.names.overlap(stored.names) || kms.version(ofKey: name, for: installed) != nil else {
            throw CommandFailure(
                .data, "\(file) belongs to another site (\(installed.names.text)), and was not changed",
                remedy: "Check the key's name and --output. If the change is intended, add --allow-downgrade.")
        }
        if !isAllowed(stored, over: installed) { throw refusal(problem) }
    }

    private func isAllowed(_ stored: CertificateChain, over old: CertificateChain) -> Bool {
        // The clocks of the CA and of the operator's machine can differ.
        allowsDowngrade || old.expiry < rules.now
            || stored.notes.downgradeAllowedAt ?? .min >= old.validity.lowerBound - 3_600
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

    /// Returns false if there is no valid predecessor. Otherwise two sites without a usable file would undo each
    /// other's repair forever.
    private func restore() throws -> Bool {
        guard let old = try? CertificateChain(file: previous), old.expiry > rules.now else { return false }
        try writing { guard rename(previous, file) == 0 else { throw PrivateFile.failure(file) } }
        return true
    }

    private func rollBack(after test: Subprocess.Failure) throws -> CommandFailure {
        let outcome = try restore() ? "rolled back" : "kept, because it has no valid predecessor"
        return CommandFailure(
            .input, "the configuration test \(test.reason); \(file) was \(outcome)",
            remedy: "Fix the error above. The next run tries again.")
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
