// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSFleet

/// What obtains a site's next certificate.
package enum RenewedBy {
    /// This web server, for itself.
    case thisServer(SiteRenewal)
    /// The group's renewer, which can be this machine. It is nil if the group has lost it.
    case renewer(RenewerRecord?)
    /// Another web server, which keeps the certificates to itself.
    case server(name: String?)
    /// An operator, or a program that kmsctl does not know.
    case manual
    case unknown

    /// - Parameters:
    ///   - local: what this machine's files say.
    ///   - record: what is stored with the site's chain.
    package init(local: RenewedBy = .unknown, record: SiteRecord?, renewer: RenewerRecord?) {
        switch (local, record?.renewal) {
        case (.thisServer, _), (_, nil): self = local
        case (_, .renewer?): self = .renewer(renewer)
        case (_, .server?): self = .server(name: record?.adoptedBy)
        case (_, .manual?): self = .manual
        }
    }

    /// Whether kmsctl has taken the site from any other ACME client.
    package var hasTakenOver: Bool {
        switch self {
        case .thisServer, .renewer(.some): true
        case .renewer(nil), .server, .manual, .unknown: false
        }
    }

    /// The sentence that says where a command for the site's CA works.
    package var place: String {
        switch self {
        case .thisServer: "Run this command as root on this machine."
        case .renewer(let record?): "Run this command as root on the renewer, \(record.host)."
        case .renewer(nil): "Its group has no renewer. Run `kmsctl renewer setup` on one machine."
        case .server(let name): "Run this command as root on the web server \(name ?? "that adopted it")."
        case .manual: "Ask its CA. `kmsctl cert request` writes a CSR, and `kmsctl cert import` stores a certificate."
        case .unknown: "Run this command on the machine that renews it, or ask its CA."
        }
    }
}
