// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSClient
import KMSFleet
import KMSHealth
import KMSModel
import KMSRenewal

extension Diagnosis {
    /// Whether this machine is a renewer on which nothing uses the module.
    func isOnlyRenewer(_ options: ConnectionOptions) -> Bool {
        guard options.areOfModule, !nginxNeedsKMS, (try? RenewerFolder.all(in: nil))?.isEmpty == false,
            let slots = try? Configuration.load(reading: .nothing, environment: Environment.value).slots
        else { return false }
        return slots.allSatisfy(\.endpoints.isEmpty)
    }

    /// Checks this machine's renewers, and returns the keys that they renew.
    mutating func renewers(_ options: ConnectionOptions) -> Set<String> {
        var keys: Set<String> = []
        let timers = Timers()
        var folders: [RenewerFolder] = []
        do { folders = try RenewerFolder.all(in: nil) } catch { fail(.renewal, subject: nil, CommandFailure(error)) }
        for folder in folders {
            do {
                let check = try RenewerCheck(Renewer(folder, options), timers)
                if let summary = check.summary { pass(.renewal, subject: folder.path, summary) }
                let findings = MachineRules.findings(check.facts, at: Timestamp.now.seconds)
                show(findings, subject: folder.path, code: check.facts.renewalObstacles.first?.cause.code ?? .issuance)
                keys.formUnion(check.keys)
            } catch {
                fail(.renewal, subject: folder.path, CommandFailure(error))
            }
        }
        return keys
    }
}
