// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// What the operator does so that a program uses its service's files.
package struct ServiceSteps: Encodable {
    package let program: String
    package let site: String
    package let address: String
    let certificate_file: String
    let key_file: String
    package let variables: [String]
    package let configuration: [ServiceProgram.Lines]
    package let commands: [String]
    package let pending: Bool

    package init(_ service: Service, chain: CertificateChain) {
        let files = ServiceFiles(service: service)
        program = service.program
        site = service.host
        pending = service.isPending
        address = service.probe.address.text
        certificate_file = service.certificatePath
        key_file = service.keyPath
        variables = files.variables
        let kind = try? PublicKey(subjectPublicKeyInfo: chain.publicKeyInfo, in: ToolContext.get()).kind()
        let hasRSAKey = if case .rsa? = kind { true } else { false }
        let known = ServiceProgram.named(program)
        var lines =
            known?.lines(
                .init(certificate: certificate_file, key: key_file, variables: variables, hasRSAKey: hasRSAKey))
            ?? [
                .init(file: "its configuration, as the certificate", lines: [certificate_file]),
                .init(file: "its configuration, as the key", lines: [key_file]),
            ] + (hasRSAKey ? [.init(file: "its list of ciphers, at the end", lines: [":!kRSA"])] : [])
        if files.dropIn == nil, known?.keepsVariables != false {
            lines.append(.init(file: "its environment", lines: variables))
        }
        configuration = lines
        let restart = service.unit.map { "systemctl restart \($0.shellWord)" }
        let option = service.nginxConfiguration.map { " --nginx-conf " + $0.shellWord } ?? ""
        commands = [restart, "kmsctl nginx sync" + option].compactMap(\.self)
    }

    package var lines: [String] {
        let edits = configuration.flatMap { ["  In \($0.file):"] + $0.lines.map { "    " + $0 } }
        guard pending else {
            return ["\(program) serves \(site) with the key in the KMS. It needs these lines."] + edits
        }
        let then = commands.count == 1 ? "  Then restart \(program), and run:" : "  Then run:"
        return ["To move \(program) to the KMS for \(site), set these lines in place of the old ones."] + edits + [then]
            + commands.map { "    " + $0 }
    }
}
