// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSChains

struct CertificateExport: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(commandName: "export", abstract: "Print a key's certificate and its intermediates as PEM.")
    }

    @OptionGroup var options: ConnectionOptions
    @OptionGroup var choice: CertificateChoice
    @Option(help: ArgumentHelp("Write to this file instead of standard output.", valueName: "file"))
    var output: String?
    @OptionGroup var downgrade: DowngradeOption

    func run() throws {
        let subject = try choice.subject(for: .read, options)
        let chain = try subject.withKMS(.read) { try choice.chain(of: subject, $0) }
        let pem = String(decoding: try chain.pem(), as: UTF8.self)
        guard let output, output != "-" else {
            return try Output.show(["pem": pem], asJSON: options.json) { String(pem.dropLast()) }
        }
        try PrivateFile.checkContent(of: output, isOnly: "a certificate chain", labels: ["CERTIFICATE"])
        // A server may use the existing file.
        if case .file = try PrivateFile.place(of: output), let old = try? CertificateChain(file: output) {
            _ = try CertificateRules().admit(chain, replacing: old, allowsDowngrade: downgrade.allowDowngrade)
        }
        try PrivateFile.write(Array(pem.utf8), to: output, mode: 0o644)
        try Output.show(["output": output], asJSON: options.json) { "Wrote the chain to \(output)." }
    }
}
