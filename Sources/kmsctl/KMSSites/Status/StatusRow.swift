// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSFleet
import KMSModel
import KMSNginx
import KMSRenewal
import KMSServices
import KMSServing

/// A site's status as `kmsctl nginx status` prints it.
package struct StatusRow: Encodable {
    package let site: String
    /// The program, unless it is NGINX.
    package let service: String?
    package let names: [String]
    package let file: String
    package let slot: String?
    package let key: String?
    package let serial: String?
    package let not_after: String?
    package let renewed_by: String
    package let renews_at: String?
    package let state: String
    package let severity: Finding.Level
    package let next_step: SiteStep?
    /// The target of the handshake, if there was one.
    package let handshake: String?
    package let cause: String?
    package let remedy: String?

    package static func all(_ statuses: [SiteStatus]) -> [StatusRow] {
        let foreign = statuses.map(\.site).filter { !$0.usesKMS }.map(\.certificateFile)
        let clients = foreign.isEmpty ? [:] : OtherACMEClient.find(near: foreign, root: "")
        return statuses.map { StatusRow($0, client: clients[$0.observation.installed?.publicKeyInfo ?? []]?.first) }
    }

    private init(_ status: SiteStatus, client: OtherACMEClient?) {
        let seen = status.observation
        site = status.site.name
        service = status.site.service?.program
        names = status.site.hosts
        file = status.site.certificateFile
        slot = status.site.slot
        key = status.site.key
        serial = seen.servedChain?.serial
        not_after = seen.servedChain.map { Timestamp(seconds: $0.expiry).rfc3339 }
        renewed_by =
            switch status.site.renewedBy {
            case .renewer(.some): "renewer"
            case .thisServer: "sync"
            case _ where status.site.followsStore: "elsewhere"
            case .manual: client?.name ?? "manual"
            case .renewer(nil), .server, .unknown: client?.name ?? "unknown"
            }
        renews_at = seen.renewalTime.map { Timestamp(seconds: $0).rfc3339 }
        state = status.state.name
        severity = status.severity
        next_step = status.steps.first
        handshake = seen.probe?.text
        cause = status.problem?.message
        remedy = status.problem?.remedy
    }
}
