// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSNginx
import KMSSupport
import OpenSSLCrypto

// Reports files whose algorithm this machine's OpenSSL lacks. These are warnings, because a server can have its own OpenSSL.

extension Diagnosis {
    mutating func referenceAlgorithms() {
        for file in references { warn(.openssl, file.path, obstacle: file.obstacle) }
    }

    mutating func certificateAlgorithms(_ nginx: NginxConfiguration) {
        guard let context = try? ToolContext.get() else { return }
        for path in Set(nginx.certificates.map(nginx.resolve)).sorted() {
            guard var file = try? GivenFile(path: path),
                let chain = try? KeyFile(file.takeContent(), in: context).chain(in: context)
            else { continue }
            warn(.nginx, path, obstacle: chain.compactMap { $0.obstacle(in: context) }.first)
        }
    }

    private mutating func warn(_ step: Step.Name, _ path: String, obstacle: String?) {
        guard let obstacle else { return }
        warn(
            step, slot: nil, subject: path, "servers cannot load \(path): \(obstacle)",
            remedy: CertificateRules.newerOpenSSL)
    }
}
