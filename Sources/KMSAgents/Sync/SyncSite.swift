// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSSupport

/// A file with a key reference and a chain that `kmsctl nginx sync` keeps current.
final class SyncSite {
    let name: String
    let key: String
    let slot: String?
    let file: String
    let store: ChainStore
    /// Nil if another machine renews the certificate and stores it in the KMS.
    let adopted: SiteList.Site?
    /// The chain that clients get.
    lazy var served: CertificateChain? = try? CertificateChain(
        file: PrivateFile.exists(file + ".previous") ? file + ".previous" : file)
    lazy var local: CertificateChain? = store.chainFile.flatMap { try? CertificateChain(file: $0) }
    var renewalFailure: CommandFailure?
    var deployment: Result<Deployment.Outcome, CommandFailure> = .success(.unchanged)

    private init(name: String, key: String, slot: String?, file: String, adopted: SiteList.Site?) {
        (self.name, self.key, self.slot, self.file, self.adopted) = (name, key, slot, file, adopted)
        store = ChainStore(file: adopted.map { "\(Path.parent(of: file))/\($0.chainFile)" })
    }

    /// The adopted sites with renewal, and each `kms-KEY.pem` without a timer of its own, if NGINX uses them.
    static func all(_ nginx: LocalNginx) throws -> [SyncSite] {
        let adopted = Dictionary(
            try SiteList(nginx).sites.filter { $0.renewal != nil }.map { ("\(nginx.directory)/\($0.keyFile)", $0) }
        ) { first, _ in first }
        return Set(nginx.configuration.certificates.map { nginx.configuration.resolve($0).realPath }).sorted()
            .compactMap { file in
                if let site = adopted[file] {
                    return SyncSite(name: site.name, key: site.key, slot: site.slot, file: file, adopted: site)
                }
                guard let base = file.split(separator: "/").last, base.hasPrefix("kms-"), base.hasSuffix(".pem"),
                    case .reference(let uri, _)? = try? KeyFileKind(path: file)
                else { return nil }
                let key = String(base.dropFirst("kms-".count).dropLast(".pem".count))
                return SyncTimer.isEnabled("kms-deploy@\(key).timer")
                    ? nil : SyncSite(name: key, key: key, slot: ReferenceURI(uri).token, file: file, adopted: nil)
            }
    }

    var failure: CommandFailure? {
        if case .failure(let failure) = deployment { renewalFailure ?? failure } else { renewalFailure }
    }

    /// Whether the listing shows that the key was rotated, disabled or deleted.
    func hasKeyChanged(in listing: [String: Sobject]?) -> Bool {
        listing.map { $0[key]?.canSign != true || $0[key]?.publicKeyInfo != served?.publicKeyInfo } ?? false
    }

    /// Whether the files or the listing show that another chain must be served.
    func hasChainChanged(in listing: [String: Sobject]?, _ kms: any KeyManager) -> Bool {
        guard let served, !PrivateFile.exists(file + ".previous") else { return true }
        guard adopted == nil else { return local?.der != served.der }
        guard let listing else { return false }
        guard let object = listing[kms.certificateName(ofKey: key) ?? key], object.isUsable else { return true }
        return (try? CertificateChain(value: object.value, metadata: object.customMetadata))?.der != served.der
    }
}
