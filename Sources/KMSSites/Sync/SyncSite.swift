// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSNginx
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
    /// Why nothing renews the certificate that NGINX uses.
    private(set) var obstacle: CommandFailure?
    var renewalFailure: CommandFailure?
    var deployment: Result<Deployment.Outcome, CommandFailure> = .success(.unchanged)

    private init(name: String, key: String, slot: String?, file: String, adopted: SiteList.Site?) {
        (self.name, self.key, self.slot, self.file, self.adopted) = (name, key, slot, file, adopted)
        store = ChainStore(file: adopted.map { "\(Path.parent(of: file))/\($0.chainFile)" })
    }

    /// The adopted sites with renewal, and each `kms-KEY.pem` without a timer of its own, if NGINX uses them.
    static func all(_ nginx: LocalNginx, list: SiteList? = nil) throws -> [SyncSite] {
        var adopted: [String: SiteList.Site] = [:]
        for site in try (list ?? SiteList(nginx)).sites where site.renewal != nil {
            adopted["\(nginx.directory)/\(site.keyFile)"] = site
            for edit in site.edits where edit.directive == "ssl_certificate" { adopted[edit.source.realPath] = site }
        }
        return Set(nginx.configuration.certificates.map { nginx.configuration.resolve($0).realPath }).sorted()
            .compactMap { file in
                func neglected(_ name: String, slot: String?, _ cause: String, _ remedy: String) -> SyncSite {
                    let site = SyncSite(name: name, key: name, slot: slot, file: file, adopted: nil)
                    site.obstacle = CommandFailure(.input, "\(cause), so it is not renewed", remedy: "Run \(remedy).")
                    return site
                }
                switch adopted[file] {
                case let site? where file != "\(nginx.directory)/\(site.keyFile)":
                    return neglected(
                        file, slot: site.slot, "NGINX uses the original certificate file of \(site.name)",
                        "`kmsctl nginx adopt` again, or with --undo")
                case let site? where site.isPending:
                    return neglected(
                        site.name, slot: site.slot, "its adoption was interrupted", "`kmsctl nginx adopt` again")
                case let site?:
                    return SyncSite(name: site.name, key: site.key, slot: site.slot, file: file, adopted: site)
                case nil where Path.parent(of: file) == nginx.directory && file.hasSuffix(".pem"):
                    return neglected(
                        file, slot: nil, "\(SiteList.path(nginx)) lacks it", "`kmsctl nginx adopt --acme-email ADDRESS`"
                    )
                case nil: break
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
