// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet
import KMSModel
import KMSSites

/// Prints the findings that status shares, each under the step and with the state that its kind has for doctor.
extension Diagnosis {
    private struct Verdict: Hashable {
        let step: DoctorStep
        let isError: Bool

        /// - Parameter isStrict: false if doctor may be testing the settings of another program.
        init?(_ kind: FindingKind?, of site: Site? = nil, isStrict: Bool) {
            let fails: Bool
            switch kind?.row.doctor {
            case nil: return nil
            case .warns(let name)?:
                step = name
                fails = false
            case .fails(let name)?:
                step = name
                fails = true
            case .failsIfManaged(let name)?:
                step = name
                fails = site?.isManaged == true
            case .failsIfDeployed(let name)?:
                step = name
                fails = site?.isManaged == true || site?.hasCombinedFile == true
            }
            isError = fails && isStrict
        }
    }

    /// Runs a probe, and prints what the rules make of its facts.
    mutating func judge(
        slot: String? = nil, subject: String? = nil, isStrict: Bool = true, _ probe: (inout MachineFacts) -> Void
    ) {
        var facts = MachineFacts()
        probe(&facts)
        show(MachineRules.findings(facts, at: Timestamp.now.seconds), slot: slot, subject: subject, isStrict: isStrict)
    }

    mutating func show(
        _ findings: [Finding], slot: String? = nil, subject: String? = nil, isStrict: Bool = true,
        code: CommandFailure.Code = .input
    ) {
        for finding in Finding.merged(findings) {
            guard let verdict = Verdict(finding.kind, isStrict: isStrict) else { continue }
            let problem = CommandFailure(code, finding.text, remedy: finding.remedy)
            reportProblem(
                verdict.step, slot: slot, subject: subject ?? finding.subjects.first, problem, isError: verdict.isError)
        }
    }

    /// Prints each site's first error, whose effects the later ones often are, and its warnings.
    mutating func show(_ statuses: [SiteStatus], isStrict: Bool) {
        var verdicts: [Verdict] = []
        var causes: [Verdict: [(SiteStatus, FindingKind, CommandFailure?)]] = [:]
        for status in statuses {
            var hasError = false
            for (kind, problem) in status.differences {
                guard let verdict = Verdict(kind, of: status.site, isStrict: isStrict) else { continue }
                if verdict.isError, hasError { continue }
                if verdict.isError { hasError = true }
                if causes[verdict] == nil { verdicts.append(verdict) }
                causes[verdict, default: []].append((status, kind == .stepFailed ? status.state : kind, problem))
            }
        }
        for verdict in verdicts {
            for group in SiteProblem.all(causes[verdict, default: []]) {
                var failure = group.failure
                failure.code = .input
                reportProblem(verdict.step, subject: group.statuses.first?.site.name, failure, isError: verdict.isError)
            }
        }
    }
}
