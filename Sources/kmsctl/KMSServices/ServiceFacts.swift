// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet
import KMSServing
import KMSSupport

/// What was seen of a service's program and files, and the rules that only services need.
struct ServiceFacts: ServerFacts {
    let service: Service
    /// Whether the program has started before its variables or settings were written.
    var needsRestart: Bool = false
    /// Whether those settings have the credential itself.
    var hasFixedCredential: Bool = false
    /// Whether the machine has a credential that sync has yet to give to the program.
    var hasOldCredential: Bool = false
    /// Whether sync has given it that credential, but no reload has succeeded since.
    var owesReload: Bool = false
    var sendsOnlyLeaf: Bool = false
    /// See `ServiceFiles.gap`.
    var gap: String?
    /// Whether a file under /etc names the service's files. A quick check assumes that.
    var isNamedInConfiguration: Bool = true

    private var program: String { service.program }
    private var restartCommand: String? { service.unit.map { "systemctl restart \($0.shellWord)" } }

    func handshake(_ rules: SiteRules) -> Difference? {
        let cause = rules.seen.served.cause ?? ""
        let lines = "Set the lines that `\(service.command)` prints, and restart \(program)."
        func difference(_ kind: FindingKind, _ cause: String, _ remedy: String) -> Difference {
            let code: CommandFailure.Code = kind.level == .failure ? .unreachable : .input
            return (kind, CommandFailure(code, cause, remedy: service.isPending && kind != .invalid ? lines : remedy))
        }
        let check =
            "See its log. Check the lines that `\(service.command)` prints. After a change of its address or protocol, repeat that with your options."
        switch rules.seen.served {
        case .pending: return difference(.servicePending, "\(program) does not use the key in the KMS yet", lines)
        case .stopped:
            return difference(
                .serviceStopped, cause,
                "Start it, or see its log. If it is gone, run `kmsctl service remove \(program)`.")
        case .other: return difference(.notServed, cause, check)
        case .handshakeFailed where needsRestart:
            return difference(
                .handshakeFails, cause, "Restart \(program). It has earlier KMS settings, which a reload keeps.")
        case .handshakeFailed: return difference(.handshakeFails, cause, check)
        case _ where sendsOnlyLeaf:
            return difference(
                .invalid, "\(program) sends the certificate without its intermediates",
                "Give it \(service.certificatePath) as its chain too.")
        default: return nil
        }
    }

    /// Why the program's next start would fail, or would change it.
    func records(_ rules: SiteRules) -> Difference? {
        func difference(_ kind: FindingKind, _ cause: String, _ remedy: String) -> Difference {
            (kind, CommandFailure(.input, cause, remedy: remedy))
        }
        if hasOldCredential {
            return difference(
                .credentialNotLoaded, "\(program) still has this machine's earlier credential", rules.syncRemedy)
        }
        if let gap {
            return difference(
                .fileMissing, "\(gap) is missing or outdated, or \(program) cannot read it", rules.syncRemedy)
        }
        if service.wasNamed == true, !isNamedInConfiguration {
            return difference(
                .reverted, "no file under /etc names \(service.certificatePath) any more",
                "Set the lines that `\(service.command)` prints, or run `kmsctl service remove \(program)`.")
        }
        if owesReload {
            return difference(
                .credentialNotLoaded, "the reload of \(program) has failed, so it still has the earlier credential",
                "Make its reload command work, or repeat `kmsctl service add` with another --reload-command. "
                    + rules.syncRemedy)
        }
        guard needsRestart, !service.isPending else { return nil }
        return ChangedSettings(file: ModuleSettings.path, mayHaveNewCredential: hasFixedCredential).difference(
            of: program, restart: restartCommand)
    }

    func advice(on repair: SiteRules.Repair, _ rules: SiteRules) -> String? {
        guard case .listener = repair else { return nil }
        return
            "Check the lines for that address and name, and restart \(program). If it should no longer serve the site there, run `\(service.command) --address \(service.probe.address.text.shellWord)`."
    }
}
