// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSFleet
import KMSSupport

/// What `server add` says about the server's group, and the next steps that fit that group.
struct ServerAdvice {
    let server: String
    let group: ServerGroup
    let deletedChains: [String]

    /// What the server has access to, and what happened to its stored chains.
    var facts: [String] {
        let keys: String = group.keys.isEmpty ? "which has no keys yet" : "with the keys \(Output.firstFew(group.keys))"
        var lines: [String] = ["\(server) signs in the \(group.isNew ? "new " : "")group \"\(group.name)\", \(keys)."]
        if !group.servers.isEmpty { lines.append("The group's other servers: \(Output.firstFew(group.servers)).") }
        if let renewer = group.renewer { lines.append("The group's renewer runs on \(renewer.host).") }
        if !deletedChains.isEmpty {
            lines.append(
                "Deleted the outdated stored chains \(Output.firstFew(deletedChains)). The adoption stores the"
                    + " current ones, and hands these sites over to the renewer.")
        }
        return lines
    }

    private var renewerSetup: String { "  kmsctl renewer setup --group \(group.name.shellWord) --acme-email ADDRESS" }

    func steps(file: String) -> [String] {
        let adoption = [
            "Move the file to the web server, and run there as root:", "  kmsctl nginx adopt \(file.shellWord)",
        ]
        guard group.renewer == nil, group.servers.isEmpty, group.sites.selfRenewingServers.isEmpty else {
            return adoption + handover
        }
        return ["The group has no renewer. To renew certificates by ACME, first run this here as root:", renewerSetup]
            + adoption
    }

    /// The steps after which one machine renews for all servers.
    var handover: [String] {
        let renewing: [String] = group.sites.selfRenewingServers.filter { $0 != server || group.renewer == nil }
        var lines: [String] = []
        if group.renewer == nil {
            guard !group.servers.isEmpty else { return [] }
            lines += [
                "The group has several servers, but no renewer. A certificate that one server renews never reaches"
                    + " the others.",
                "Unless you supply the certificates yourself, first run this as root on one machine, such as kmsd's:",
                renewerSetup,
            ]
        }
        guard let first = renewing.first else { return lines }
        return lines + [
            "Hand over the sites of \(Output.firstFew(renewing)) to the renewer, with the second command on that server:",
            "  kmsctl server add \(first.shellWord)",
            "  kmsctl nginx adopt \((first + ".kms").shellWord)",
        ]
    }
}
