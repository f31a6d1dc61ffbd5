// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSFleet
import KMSNginx
import KMSServing

struct NginxCheck: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "check", abstract: "Test by handshakes that the running NGINX can sign with its KMS keys.",
            discussion: "It needs no credential. Each certificate costs one signature.")
    }

    @OptionGroup var nginx: NginxOption
    @OptionGroup var sites: SiteOption
    @Flag(help: "Succeed if any site completes a handshake, and only print the other problems. For health checks.")
    var anySite: Bool = false
    @Flag(help: "Print results and errors as JSON.")
    var json: Bool = false

    func run() throws {
        let survey = try nginx.survey(nil, .signature) {
            try $0.filter(\.usesKMS).named(sites.names, what: "site with a key in the KMS")
        }
        let statuses = survey.statuses
        let isUp = anySite && statuses.contains(where: \.observation.hasSigned)
        let byFailure = Dictionary(grouping: statuses) { status in
            !isUp && status.findings.contains { $0.level == .failure && [.serving, .restart].contains($0.question) }
        }
        let signed = (byFailure[false] ?? []).filter { $0.observation.hasSigned && !$0.isUnused }
        try signed.forEach(show)
        for problem in SiteProblem.all(in: byFailure[false] ?? []) { Output.note(problem.failure.message) }
        try SiteProblem.all(in: byFailure[true] ?? []).fail(asJSON: json)
        guard signed.isEmpty else { return }
        let local = try survey.observer.machine.nginx.nginx
        throw CommandFailure(
            .input, "\(local.path) has no site with a key in the KMS that a local handshake can select",
            remedy: "Check --nginx-conf. A site needs `listen … ssl`, and a certificate path without variables.")
    }

    private func show(_ status: SiteStatus) throws {
        let target = status.observation.probe?.text ?? ""
        if json {
            try Output.line(["handshake": target, "event": "signed", "state": status.state.name])
        } else {
            Output.print(Output.printable("\(target): signed"))
        }
    }
}
