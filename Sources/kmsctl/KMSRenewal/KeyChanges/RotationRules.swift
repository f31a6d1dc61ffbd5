// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSBackend
import KMSChains
import KMSFleet
import KMSModel
import KMSSupport

/// Turns an unfinished replacement of a site's key into findings. Each rule is pure.
package struct RotationRules {
    private let facts: RotationFacts

    package static func findings(_ facts: RotationFacts) -> [Finding] {
        let rules = RotationRules(facts: facts)
        if let theft = rules.usableTheft { return [theft] }
        return rules.unrevocableCertificates + [rules.overdueVersion].compactMap(\.self)
    }

    private var command: String { "kmsctl site rotate \(facts.site.key.shellWord) --compromised" }

    private func finding(_ kind: FindingKind, _ detail: String, remedy: String) -> Finding {
        Finding(kind, of: facts.site.title, detail, remedy: remedy)
    }

    private var usableTheft: Finding? {
        // A disabled version can be enabled again, unlike a deactivated one.
        let signs = facts.stolen.contains { !$0.key.isRevoked && $0.key.state != .deactivated }
        guard signs || !facts.stolenCertificates(.pending).isEmpty else { return nil }
        let detail = signs ? "a stolen key can still sign" : "a certificate of a stolen key is not revoked"
        guard facts.isConfirmed else { return finding(.stolenKey, detail, remedy: confirmationRemedy) }
        guard case .awaitServers(let holdouts) = RotationNeed.of(facts, for: .timer) else {
            return finding(
                .stolenKey, detail, remedy: "The renewer continues at its next run. To continue now, run `\(command)`.")
        }
        let remedy = "\(holdouts.remedy) To revoke without them, run `\(command) --force`."
        return finding(.stolenKey, "\(detail), because \(holdouts.cause)", remedy: remedy)
    }

    private var confirmationRemedy: String {
        if facts.site.record?.renewal == .renewer { return "As root on the renewer, run `\(command)`." }
        return facts.hasSuccessor ? "Run `\(command)`." : "Run `\(command) --csr FILE`, and follow its steps."
    }

    /// Nothing shows when an operator has revoked these, so they are no failure.
    private var unrevocableCertificates: [Finding] {
        let hasAccount = facts.site.record?.renewal == .renewer
        return (hasAccount ? facts.stolenCertificates(.refused) : facts.stolenCertificates).map { certificate in
            finding(
                .stolenCertificate, "kmsctl cannot revoke the stolen key's certificate with \(certificate.summary)",
                remedy: RenewalJob.revocationRemedy(for: certificate, ofSite: facts.site.key.shellWord))
        }
    }

    private var overdueVersion: Finding? {
        guard let (version, _) = RotationNeed.ends(facts).first(where: { $0.time < facts.now }) else { return nil }
        let id = version.key.keyID.text
        let detail = "the replaced key \(id) can still sign, although its certificate expired more than 30 days ago"
        if let reports = facts.reports, case let holdouts = Holdouts(of: [version], reports), !holdouts.isEmpty {
            return finding(.keyNotRetired, "\(detail): \(holdouts.cause)", remedy: holdouts.remedy)
        }
        guard let failure = facts.retirementFailure else {
            return finding(
                .keyNotRetired, detail, remedy: "Run `kmsctl renewer run` on the renewer, or wait for its timer.")
        }
        let remedy = "As the administrator, run `kmsctl key revoke \(id.shellWord)`."
        return finding(.keyNotRetired, "\(detail): \(failure.message)", remedy: remedy)
    }
}

extension RotationFacts {
    /// The facts with the servers' reports, if a finding would name servers.
    func withReports(from kms: any KeyManager) throws -> RotationFacts {
        guard !RotationRules.findings(self).isEmpty else { return self }
        var facts = self
        try facts.readReports(from: kms)
        return facts
    }

    /// Those of some sites, on a machine that is not their renewer.
    package static func all(ofKeys keys: Set<String>, _ kms: any KeyManager, now: Int64) throws -> [RotationFacts] {
        guard !keys.isEmpty else { return [] }
        let objects = try kms.inventory()
        let histories = kms.histories(ofKeys: Array(keys), among: objects)
        return try GroupContents(kms, objects: objects).sites.compactMap { site in
            guard let history = histories[site.key] else { return nil }
            var facts = try RotationFacts(site, history, state: nil, now: now)
            // Only the renewer knows why a version is not retired.
            facts.retires = false
            return facts
        }
    }
}
