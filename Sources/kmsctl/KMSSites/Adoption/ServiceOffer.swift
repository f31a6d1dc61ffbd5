// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet
import KMSNginx
import KMSServices
import KMSServing

/// The services that an adoption adds for the programs that share one certificate's files.
struct ServiceOffer {
    private(set) var services: [Service] = []
    /// The configuration files of the programs that get no service.
    private(set) var otherUsers: [String] = []
    /// Sentences for the plan.
    private(set) var details: [String] = []

    init() {}

    /// - Parameter usersOfCopies: the files that have or name a copy of the key, such as HAProxy's bundle.
    init(
        for group: CertificateGroup, users: [String], usersOfCopies: [String], _ planner: ServicePlanner,
        _ nginx: LocalNginx
    ) {
        otherUsers = users
        // A service follows the one chain of a key.
        guard group.hasKeyFile, !group.sharesKey, !group.sharesKeyLine else { return }
        for program in ServiceProgram.all {
            let files = (users + usersOfCopies).unique.filter {
                ServiceProgram.owning($0, below: nginx.searchRoot)?.name == program.name
            }
            guard !files.isEmpty else { continue }
            do {
                let host = group.serverNames.first ?? group.chain.siteNames.first ?? group.title
                var request = ServiceRequest(program: program.name)
                request.isGuess = true
                let service = try planner.plan(request, host: host, chain: group.chain)
                services.append(service)
                otherUsers.removeAll(where: files.contains)
                details.append(
                    "Add the service \(program.name) at \(service.addresses.joined(separator: ", ")), because \(FileUsers.clause(files)) its files."
                )
            } catch {
                otherUsers = (otherUsers + files).unique
                details.append("\(program.name) cannot become a service: \(CommandFailure(error).sentence)")
            }
        }
    }

    /// The units that sync reloads for this certificate.
    var reloadedUnits: Set<String> {
        Set(["nginx"] + services.flatMap { ServiceProgram.named($0.program)?.aliases ?? [] })
    }
}
