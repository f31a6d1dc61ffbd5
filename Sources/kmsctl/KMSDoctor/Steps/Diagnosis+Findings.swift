// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet
import KMSHealth
import KMSModel
import KMSNginx

/// Prints the findings that status shares.
extension Diagnosis {
    /// Runs a probe, and prints what the rules make of its facts.
    mutating func judge(slot: String? = nil, subject: String? = nil, _ probe: (inout MachineFacts) -> Void) {
        var facts = MachineFacts()
        probe(&facts)
        show(MachineRules.findings(facts, at: Timestamp.now.seconds), slot: slot, subject: subject)
    }

    mutating func judgeNginx(slot: String? = nil, subject: String?, _ probe: (inout NginxFacts) -> Void) {
        var facts = NginxFacts()
        probe(&facts)
        show(facts.findings(at: Timestamp.now.seconds), slot: slot, subject: subject)
    }

    /// Doctor tests what holds now, so it leaves out the timers' last runs.
    mutating func show(
        _ findings: [Finding], slot: String? = nil, subject: String? = nil, code: CommandFailure.Code = .input
    ) {
        for finding in Finding.merged(findings)
        where finding.level >= .warning && ![.runFailed, .runFailedRecently].contains(finding.kind) {
            reportProblem(
                finding.step, slot: slot, subject: subject ?? finding.subjects.first,
                CommandFailure(code, finding.text, remedy: finding.remedy), isError: finding.level == .failure)
        }
    }
}

extension Finding {
    fileprivate var step: Diagnosis.Step.Name {
        switch kind {
        case .tlsExpiring, .caRenewed, .kmsdLosesName: return .tls
        case .credentialExpiring, .credentialNotLoaded, .credentialTouched, .loginLimited: return .authentication
        case .keyExpiring, .issuerExpiring, .endsBeforeCertificate, .tokenFileUnreadable: return .expiry
        default: break
        }
        return switch question {
        case .serving, .restart: .nginx
        case .renewal: .renewal
        case .failover: .fallback
        case .backup: .backup
        case .access: .site
        }
    }
}
