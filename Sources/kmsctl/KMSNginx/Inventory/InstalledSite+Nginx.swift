// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSRenewal
import KMSServing

extension InstalledSite {
    package init(_ name: String, of site: Site, origin: Origin, certificateFile: String, keyFile: String) {
        self.init(
            name, of: site, at: NginxServer.name, origin: origin, certificateFile: certificateFile, keyFile: keyFile)
    }

    /// - Parameter directory: kmsctl's directory for this NGINX.
    /// - Parameter certificateFile: the operator's file, if the entry has only a key reference.
    package init(_ entry: SiteList.Entry, in directory: String, name: String? = nil, certificateFile: String? = nil) {
        let chainFile = entry.renewal == nil ? entry.chainURL : "\(directory)/\(entry.chainFile)"
        var site = Site(hosts: entry.hosts, slot: entry.slot, key: entry.key, store: ChainStore(file: chainFile))
        site.needsStoredChain = entry.needsStoredChain
        if let renewal = entry.renewal { site.renewedBy = .thisServer(renewal) }
        self.init(
            name ?? entry.name, of: site, origin: .adopted(isVerified: !entry.isPending),
            certificateFile: certificateFile ?? "\(directory)/\(entry.combinedFile)",
            keyFile: "\(directory)/\(entry.keyFile)")
        record = entry
        originalFile = originalEdits.last?.source
        originalFingerprint = entry.certificate
        adoptedBy = entry.record?.adoptedBy
        usesTimer = entry.usesTimer == true
    }

    /// A certificate that only NGINX's configuration names.
    init(certificate: String, keyFile: String, _ source: KeySource) {
        let key = ForeignKey(isInKMS: source.isInKMS, reference: source.reference, label: source.engineKey?.label)
        self.init(
            certificate, of: Site(), origin: .configuration(key), certificateFile: certificate,
            keyFile: source.engineKey?.title ?? keyFile)
        record = source
    }

    static var inlineCertificate: String { "data:…" }

    /// Its entry of `sites.json`.
    package var entry: SiteList.Entry? { record as? SiteList.Entry }
    /// Where its key line leads, unless it is managed.
    package var source: KeySource? { record as? KeySource }
    /// Whether its line names a key in a KMS without a key reference.
    package var hasEngineKey: Bool { source?.isInKMS == true && source?.reference == nil }

    /// The edits that replaced the operator's certificate files by kmsctl's. Sync watches their sources.
    package var originalEdits: [SiteList.Edit] {
        (entry?.edits ?? []).filter { !$0.isOfKey && $0.target == certificateFile.fileName }
    }
}
