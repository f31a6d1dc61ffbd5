// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSRenewal
import KMSSupport
import OpenSSLCrypto

/// Whether the certificate has the names of the site's blocks.
extension SiteRules {
    package func names() -> Difference? {
        guard let covered = seen.installed?.names else { return nil }
        var missing: [AlternativeName] = []
        for block in seen.serverNames {
            // A name without a domain, such as `localhost`, can have any certificate.
            var domains = block.filter { $0.text.contains(".") }
            // No public CA certifies a private name.
            if !covered.contains(where: \.isPrivate) { domains.removeAll(where: \.isPrivate) }
            let uncovered = domains.notCovered(by: covered)
            if let name = uncovered.first, uncovered == domains {
                let cause = "\(site.certificateFile) is not a certificate for \(name.text)"
                return (.wrongName, CommandFailure(.data, cause, remedy: additionRemedy(uncovered, to: covered)))
            }
            missing += uncovered.filter(isPublicHost)
        }
        guard !missing.isEmpty else { return nil }
        let cause = "\(site.certificateFile) lacks the server name \(missing.unique.text)"
        return (.missingName, CommandFailure(.data, cause, remedy: additionRemedy(missing.unique, to: covered)))
    }

    /// Wildcards, addresses and private names are often there only for plain HTTP, or for a health check.
    private func isPublicHost(_ name: AlternativeName) -> Bool {
        guard site.hosts.contains(name.text), AlternativeName(address: name.text) == nil else { return false }
        return !name.isPrivate
    }

    private func additionRemedy(_ missing: [AlternativeName], to covered: [AlternativeName]) -> String {
        let otherwise = advice(on: .otherName) ?? ""
        let names = (covered.prefix(1) + missing).map(\.text.shellWord).joined(separator: " ")
        switch site.renewedBy {
        case .renewer(.some): return "On the renewer, run `kmsctl site add \(names)`." + otherwise
        case .thisServer: return "Run `kmsctl site add \(names)\(seen.option)`." + otherwise
        default:
            return "Obtain a certificate that has the name." + otherwise
        }
    }
}

extension AlternativeName {
    /// Whether its domain is reserved for private networks, or so common there that it is not delegated.
    fileprivate var isPrivate: Bool {
        let domains = [
            ".local", ".localdomain", ".localhost", ".internal", ".home.arpa", ".lan", ".home", ".corp", ".intranet",
        ]
        return domains.contains(where: text.hasSuffix)
    }
}
