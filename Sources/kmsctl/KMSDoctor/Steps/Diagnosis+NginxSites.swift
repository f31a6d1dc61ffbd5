// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSNginx
import KMSSupport
import OpenSSLCrypto

extension Diagnosis {
    /// Whether each block's keys match its certificates.
    mutating func nginxSites(_ setup: NginxSetup) {
        guard let rules = try? CertificateRules() else { return }
        let nginx = setup.configuration
        let kmsKeys = Set(setup.keys.filter { $0.kind.needsKMS }.map(\.value))
        let files = Dictionary(references.map { ($0.path, $0) }) { first, _ in first }
        sessionResumption(nginx, kmsKeys)
        // Our engine takes the version that matches the certificate. The test of NGINX's start shows whether one does.
        let followers = Set(
            setup.keys.filter { $0.kind == .ownName && Self.label(in: $0.value).map(rotatedLabels.contains) == true }
                .map(\.value))
        var compared: Set<[String]> = []
        for site in nginx.sites {
            let chains = site.certificates.compactMap { try? CertificateChain(file: $0) }
            guard chains.count == site.certificates.count else { continue }
            // `nginx -t` accepts a key of another type than its certificate.
            for key in site.keys where !followers.contains(key) && compared.insert([key] + site.certificates).inserted {
                let path = nginx.resolve(key)
                guard let name = mismatch(key, path, files[path], chains, rules.context) else { continue }
                let failure = CommandFailure(
                    .input,
                    "the key \(name) does not match the certificate \(site.certificates.joined(separator: " or "))",
                    remedy: "Use the certificate that was issued for this key, or a reference to the certificate's key."
                )
                reportProblem(.nginx, subject: name, failure, isError: setup.isStrict)
            }
        }
    }

    private mutating func sessionResumption(_ nginx: NginxConfiguration, _ kmsKeys: Set<String>) {
        let sites: [NginxSite] = nginx.sites.filter {
            $0.keys.contains(where: kmsKeys.contains) && SessionResumption.isOff(in: nginx.blocks[$0.block], of: nginx)
        }
        let names: [String] = sites.map { $0.names.first?.text ?? $0.certificates[0] }.unique
        guard let first = names.first else { return }
        warn(
            .nginx, slot: nil, subject: first,
            "clients cannot resume TLS sessions with \(Output.firstFew(names)), so \(SessionResumption.consequence)",
            remedy: SessionResumption.remedy)
    }

    /// Returns the key's printable name if it is known to fit none of the certificates.
    private func mismatch(
        _ value: String, _ path: String, _ reference: ReferenceFile?, _ chains: [CertificateChain],
        _ context: LibraryContext
    ) -> String? {
        if case .privateKey? = try? KeyFiles.kind(of: path) {
            guard let key = try? KeyFileInput.read(path, what: "the key", remedy: "").privateKeys.first else {
                return nil
            }
            return chains.contains { key.isOf($0.leaf.der, in: context) } ? nil : path
        }
        let label = reference?.name ?? Self.label(in: value)
        guard let label, let known = reference?.publicKey.map({ [$0] }) ?? publicKeys[label] else { return nil }
        let fits = known.contains { info in
            chains.contains { $0.publicKeyInfo == PublicKey.normalized(info, in: context) }
        }
        return fits ? nil : reference?.path ?? "\"\(label)\""
    }

    /// The label in an `engine:` or `store:` key.
    static func label(in value: String) -> String? {
        guard value.hasPrefix("engine:") || value.hasPrefix("store:"),
            let start = ["object=", "label_", "store:kms:"].compactMap({ value.firstRange(of: $0) }).first
        else { return nil }
        return PercentCoding.decode(String(value[start.upperBound...].prefix { !";?".contains($0) })).map {
            String(decoding: $0, as: UTF8.self)
        }
    }
}
