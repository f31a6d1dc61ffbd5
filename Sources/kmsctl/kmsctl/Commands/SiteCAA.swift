// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSRenewal
import KMSSupport

struct SiteCAA: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "caa",
            abstract: "Print the CAA records that let only your ACME account order a site's certificates.",
            discussion: """
                Run it as root on the machine that renews the site. It registers the account if necessary, and orders \
                nothing. With Let's Encrypt, test orders use a second account, so publish all records. For example:

                  kmsctl site caa www.example.com
                """)
    }

    @Argument(help: "Server name or key of the site.")
    var name: String
    @OptionGroup var directory: RenewerStateOption
    @OptionGroup var nginx: NginxOption
    @OptionGroup var options: ConnectionOptions

    func run() throws {
        let records = try CertificateSubject.all(for: .read, site: name, nginx, state: directory.state, options).flatMap
        {
            subject in
            guard let job = try subject.job() else { throw subject.lackOfJob }
            return try job.caaRecords()
        }.unique
        if !options.json, records.contains(where: { $0.issuer == nil }) {
            Output.note("replace \(CAARecord.unknownIssuer) with the domain that your CA documents for CAA records")
        }
        try Output.show(records, asJSON: options.json) { records.map(\.text).printableText }
    }
}
