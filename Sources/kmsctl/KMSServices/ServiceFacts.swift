// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSFleet
import KMSServing
import KMSSupport

/// What was seen of a service's program and files, and the rules that only services need.
struct ServiceFacts: ServerFacts {
    /// With the listeners that this check has found.
    var service: Service
    var isChecked: Bool = false
    /// Those that count now, and the handshakes with them. A routine check leaves out further names that have moved.
    var listeners: [ServiceListener] = []
    var checks: [ListenerCheck] = []
    /// The addresses that are stopped on purpose.
    var paused: [String] = []
    /// See `ListenerCheck.isOtherDefault`.
    var otherDefaults: [TLSProbe] = []
    /// Whether the program has started before its variables or settings were written.
    var needsRestart: Bool = false
    var lacksCredential: Bool = false
    var awaitsConversion: Bool = false
    /// Whether the machine has a credential that sync has yet to give to the program.
    var hasOldCredential: Bool = false
    /// Whether sync has given it that credential, but no reload has succeeded since.
    var owesReload: Bool = false
    /// A path that the program's next start would miss, or could not read.
    var gap: String?
    var writeFailure: CommandFailure?
    /// See `EditPlan`.
    var defect: String?
    var oldPlaces: [String] = []
    /// Whether a file under /etc names the service's files. A quick check assumes that.
    var isNamedInConfiguration: Bool = true

    private var program: String { service.program }
    private var restartCommand: String? { service.unit.map { "systemctl restart \($0.shellWord)" } }

    /// Whether none of its listeners accepts a connection.
    var isStopped: Bool { !listeners.isEmpty && checks.allSatisfy(\.isStopped) }

    /// The addresses at which the KMS has not been seen to sign.
    var laggingAddresses: [String] {
        let unproven = listeners.filter { listener in
            guard !otherDefaults.contains(listener.probe) else { return false }
            return checks.first { $0.probe == listener.probe }.map { !$0.isProven } ?? !listener.hasMoved
        }
        return (listeners.isEmpty ? service.listeners : unproven).map(\.probe.address.text).unique
    }

    /// The worst result of all listeners.
    func served(_ chain: CertificateChain) -> Served {
        if let failed = checks.first(where: { !$0.hasChain && !isExpected($0, chain) }) {
            return failed.isStopped ? .stopped("\(program) accepts no connection at \(failed.address)") : failed.served
        }
        if checks.contains(where: { $0.hasChain && $0.signer == .unknown }) {
            return .unknown("another process has the socket @\(Receipts.name(for: service.folder))")
        }
        return checks.isEmpty || !laggingAddresses.isEmpty ? .pending : .served
    }

    /// Whether a listener lacks the chain only because the operator has yet to move it.
    private func isExpected(_ check: ListenerCheck, _ chain: CertificateChain) -> Bool {
        guard service.isPending, !check.listener.hasMoved else { return false }
        // Otherwise it has missed a renewal.
        if case .other(_, let sent) = check.served { return !sent.names.overlap(chain.names) || sent.isSelfSigned }
        return needsRestart || !isNamedInConfiguration || lacksCredential
    }

    func handshake(_ rules: SiteRules) -> Difference? {
        let cause = rules.seen.served.cause ?? ""
        func difference(_ kind: FindingKind, _ cause: String, _ remedy: String) -> Difference {
            (kind, CommandFailure(kind.level == .failure ? .unreachable : .input, cause, remedy: remedy))
        }
        var check = "See its log. Check the lines that `\(service.command)` prints. " + listenerRemedy
        if service.isPending { check = service.linesRemedy }
        switch rules.seen.served {
        case .pending: return pending()
        case .stopped:
            let others = service.addresses.count > 1 ? " " + listenerRemedy : ""
            return difference(
                .serviceStopped, cause,
                "Start it, or see its log. If it is stopped on purpose, run `kmsctl service pause \(program)\(service.option)`. If it is gone, run `kmsctl service remove \(program)\(service.option)`.\(others)"
            )
        case .other: return difference(.notServed, cause, check)
        case .notLoaded:
            return difference(.handshakeFails, cause, rules.syncRemedy + " If it still fails, run `kmsctl doctor`.")
        case .handshakeFailed where needsRestart && !service.isPending:
            return difference(
                .handshakeFails, cause, "Restart \(program). It has earlier KMS settings, which a reload keeps.")
        case .handshakeFailed where hasOldCredential || owesReload || gap != nil || writeFailure != nil:
            let obstacle = writeFailure.map { "Sync cannot give it its files: \($0.sentence) " } ?? ""
            return difference(.handshakeFails, cause, obstacle + rules.syncRemedy)
        case .handshakeFailed: return difference(.handshakeFails, cause, check)
        case _ where checks.contains(where: \.sendsOnlyLeaf):
            return difference(
                .invalid, "\(program) sends the certificate without its intermediates",
                "Give it \(service.certificatePath) as its chain too.")
        default: return nil
        }
    }

    private func difference(_ kind: FindingKind, _ cause: String, _ remedy: String) -> Difference {
        (kind, CommandFailure(.input, cause, remedy: remedy))
    }

    private func pending() -> Difference? {
        if let returned = checks.first(where: { $0.usesKeyFile && $0.listener.hasMoved }) {
            return difference(
                .reverted, "\(program) signs without the KMS again at \(returned.probe.text)", service.linesRemedy)
        }
        let lagging = laggingAddresses
        guard let first = lagging.first, !lacksCredential else { return nil }
        let places = Output.firstFew(lagging)
        guard service.isPending || service.listeners.contains(where: \.hasMoved) else {
            return difference(
                .servicePending, "the KMS has not been seen to sign for \(program) at \(places)",
                "Restart \(program), and run `kmsctl nginx sync --site \(service.name.shellWord)\(service.option)`. If that does not help, set the lines that `\(service.command)` prints."
            )
        }
        var remedy = service.linesRemedy
        if checks.contains(where: \.isProven), first != service.probe?.address.text {
            remedy +=
                " If it only forwards that address, run `\(service.command) --except \(first.shellWord)`. Add a second instance under another name."
        }
        return difference(.servicePending, "\(program) does not use the key in the KMS yet at \(places)", remedy)
    }

    /// Why the program's next start would fail, or would change it.
    func records(_ rules: SiteRules) -> Difference? {
        if lacksCredential {
            return difference(
                service.isPending ? .servicePending : .credentialNotLoaded, "\(program) needs a credential of its own",
                "`\(service.command)` prints how to make it.")
        }
        if awaitsConversion {
            return difference(.outdated, "\(program) has the files of an earlier release", rules.syncRemedy)
        }
        if hasOldCredential {
            return difference(
                .credentialNotLoaded, "\(program) still has this machine's earlier credential", rules.syncRemedy)
        }
        if let gap {
            return difference(
                .fileMissing, "\(gap) is missing or outdated, or has the wrong permissions", rules.syncRemedy)
        }
        if service.wasNamed == true, !isNamedInConfiguration {
            return difference(
                .reverted, "no file under /etc names \(service.certificatePath) any more",
                "Set the lines that `\(service.command)` prints, or run `kmsctl service remove \(program)`.")
        }
        if let defect { return difference(.reverted, defect, "Set the lines that `\(service.command)` prints.") }
        if owesReload {
            return difference(
                .credentialNotLoaded, "\(program) has not reloaded, so it still has the earlier credential",
                rules.syncRemedy
                    + " If its reload command fails, repair it, or repeat `kmsctl service add` with another --reload-command."
            )
        }
        guard needsRestart, !service.isPending, !isStopped else { return nil }
        return ChangedSettings(file: ModuleSettings.path, mayHaveNewCredential: false).difference(
            of: program, restart: restartCommand)
    }

    func process(_ rules: SiteRules) -> Difference? {
        guard !paused.isEmpty else {
            // No handshake reaches a Unix socket, or an instance that has never run.
            guard let place = oldPlaces.first else { return nil }
            let cause = "\(place) has the site's old files, which get no new certificate"
            return difference(.servicePending, cause, service.linesRemedy)
        }
        return (
            .servicePaused,
            CommandFailure(
                .input, "\(program) is stopped on purpose at \(Output.firstFew(paused))",
                remedy:
                    "The pause ends when it runs again, or with `kmsctl service resume \(program)\(service.option)`.")
        )
    }

    var listenerRemedy: String {
        "If it should no longer serve the site there, run `\(service.command) --address \(runningAddress.shellWord)`."
    }

    private var runningAddress: String { checks.first(where: \.hasChain)?.address ?? "PORT" }

    func advice(on repair: SiteRules.Repair, _ rules: SiteRules) -> String? {
        guard case .listener = repair else { return nil }
        return "Check the lines for that address and name, and restart \(program). " + listenerRemedy
    }
}

extension SiteStatus {
    var serviceFacts: ServiceFacts? { observation.server as? ServiceFacts }

    /// The addresses at which a service may still sign with a key file. Any other server has none.
    package var laggingAddresses: [String] { serviceFacts?.laggingAddresses ?? [] }
}
