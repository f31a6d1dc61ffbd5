// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSClient
import KMSSites

extension Diagnosis {
    /// Whether this machine is a renewer on which nothing uses the module.
    static func isOnlyRenewer(_ options: ConnectionOptions, nginx: NginxSetup?) -> Bool {
        guard NginxSetup.usesModuleSettings(options), (try? RenewerFolder.all(in: nil))?.isEmpty == false,
            nginx?.keys.contains(where: \.kind.needsKMS) != true,
            let slots = try? Configuration.load(reading: .nothing, environment: Environment.value).slots
        else { return false }
        return slots.allSatisfy(\.endpoints.isEmpty)
    }

    /// Checks this machine's renewers, and returns the keys that they renew.
    mutating func renewers(_ options: ConnectionOptions) -> Set<String> {
        var keys: Set<String> = []
        let timers = Timers()
        for folder in (try? RenewerFolder.all(in: nil)) ?? [] {
            do {
                let check = try RenewerCheck(Renewer(folder, options), timers)
                pass(.renewal, subject: folder.path, check.summary)
                for failure in check.failures { fail(.renewal, subject: folder.path, failure) }
                for warning in check.warnings { reportProblem(.renewal, subject: folder.path, warning, isError: false) }
                keys.formUnion(check.keys)
            } catch {
                fail(.renewal, subject: folder.path, CommandFailure(error))
            }
        }
        return keys
    }
}
