// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSFleet

extension KeyManager {
    /// Names the places that a revocation does not reach: the servers' second KMSs.
    ///
    /// - Parameters:
    ///   - access: what still works there.
    ///   - step: what ends that in a fallback.
    func noteRemaining(_ access: String, for servers: [FleetTable.Server], step: String) {
        let nodes = (try? liveNodes()) ?? []
        for endpoint in servers.flatMap({ $0.second_kms ?? [] }).map(\.endpoint).unique where !nodes.contains(endpoint)
        {
            Output.note(
                "warning: \(access) at \(endpoint). If that is a standby kmsd, refresh or stop it. If it is a fallback, \(step)"
            )
        }
    }
}
