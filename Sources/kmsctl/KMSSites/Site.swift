// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSNginx
import KMSSupport

/// A certificate of this machine, with its key and with whatever keeps it current.
package struct Site {
    /// How kmsctl knows of it.
    enum Origin {
        /// An entry of `sites.json`.
        case adopted(SiteList.Entry)
        /// A file KEY.pem in kmsctl's directory that the configuration names. It follows the key's stored chain.
        case joined
        /// Another file in kmsctl's directory that `sites.json` lacks.
        case unrecorded
        /// An entry of `KMS_NGINX_SITES`.
        case container
        /// Only NGINX's configuration names it, so the operator maintains its files.
        case configuration(KeySource)
        /// Another program serves it. The entry is that of NGINX's site with the same key.
        case service(Service, beside: SiteList.Entry?)
    }

    /// It is unique among the managed sites, and labels the metrics.
    package let name: String
    let origin: Origin
    /// The real paths that its server should use. They are equal if one file has both key reference and chain.
    package let certificateFile: String
    let keyFile: String
    /// The server names.
    package var hosts: [String] = []
    /// Nil for the first slot.
    package var slot: String?
    /// The name of its key in the KMS, if that is known.
    package var key: String?
    /// Where its current chain is; nil if it follows none.
    package var store: ChainStore?
    /// The inventory knows only this machine's files. A site's status also knows the KMS.
    package var renewedBy: RenewedBy = .unknown

    /// Whether kmsctl is responsible for what it serves.
    package var isManaged: Bool { source == nil }

    /// Nil if NGINX serves it.
    package var service: Service? { if case .service(let service, _) = origin { service } else { nil } }

    var isJoined: Bool { if case .joined = origin { true } else { false } }

    /// Where its key line leads, unless it is managed.
    var source: KeySource? { if case .configuration(let source) = origin { source } else { nil } }

    /// A key that is unreadable, or that a variable selects, may be in the KMS.
    package var usesKMS: Bool { source?.isInKMS != false }

    /// Whether its line names a key in a KMS without a key reference.
    var hasEngineKey: Bool { source?.isInKMS == true && source?.reference == nil }

    package var hasCombinedFile: Bool { certificateFile == keyFile }

    package var isRenewedBySync: Bool { renewal != nil }

    /// The name for people.
    package var title: String { (hosts.first ?? name) + (service.map { " (\($0.program))" } ?? "") }

    var entry: SiteList.Entry? {
        if case .adopted(let entry) = origin { entry } else { nil }
    }

    /// The edits that replaced the operator's certificate files by kmsctl's. Sync watches their sources.
    var originalEdits: [SiteList.Edit] {
        (entry?.edits ?? []).filter { !$0.isOfKey && $0.target == certificateFile.fileName }
    }

    /// Whether the stored chain replaces the installed one only if it is newer, or was chosen on purpose.
    var followsOnlyNewerChains: Bool {
        if service != nil { return store?.chainFile == nil || followsURL }
        return isJoined || (entry != nil && !isRenewedBySync) || followsURL
    }

    var followsURL: Bool { store?.isRemote == true }

    /// Whether the store is its only source of certificates.
    var needsStoredChain: Bool {
        if case .service(_, let entry?) = origin { return entry.needsStoredChain || entry.renewal != nil }
        return entry?.needsStoredChain ?? true
    }

    /// Whether its certificate came from the operator's file, and not from a store.
    package var servesOriginal: Bool {
        guard hasCombinedFile else { return true }
        guard let adopted = entry?.certificate, !isRenewedBySync else { return false }
        return (try? CertificateChain(file: certificateFile))?.fingerprint == adopted
    }

    /// Whether its certificate came from elsewhere than the KMS.
    var hasOwnCertificate: Bool { store?.chainFile != nil || (servesOriginal && !needsStoredChain) }

    var renewal: SiteRenewal? {
        if case .sync(let settings) = renewedBy { settings } else { nil }
    }

    /// The directory of its ACME account and of the revocations.
    package var stateDirectory: String { renewal?.stateDirectory ?? RenewalState.defaultDirectory }

    var renewalState: RenewalState {
        get throws {
            try RenewalState(
                directory: stateDirectory, key: key ?? name, scope: [isRenewedBySync ? slot : nil, store?.chainFile])
        }
    }

    /// Whether it gets its certificates only from a store that another machine fills.
    var followsStore: Bool { store != nil && needsStoredChain }

    /// The error for a renewal option that sync cannot apply to it.
    package var notRenewedBySync: CommandFailure {
        let remedy =
            if followsURL {
                "It follows a published chain. Renew it on the server that publishes it."
            } else if followsStore {
                "It follows its stored chain. Run `kmsctl cert renew` on the machine that renews it, or `kmsctl cert import`."
            } else {
                "To let the renewer renew it, run `kmsctl site add \(title.shellWord) --challenge http` there, or else see self-renewal.md. For another CA, use `kmsctl cert request`."
            }
        return CommandFailure(.input, "sync does not renew \(title)", remedy: remedy)
    }
}
