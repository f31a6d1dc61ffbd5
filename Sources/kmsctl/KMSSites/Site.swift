// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSNginx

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
        /// A file of `kmsctl agent deploy`, with or without per-site units.
        case deployed
        /// An entry of `KMS_NGINX_SITES`.
        case container
        /// Only NGINX's configuration names it, so the operator maintains its files.
        case configuration(KeySource)
        /// This machine renews it, and other machines serve it.
        case renewalUnit
    }

    /// It is unique among the managed sites, and labels the metrics.
    package let name: String
    let origin: Origin
    /// The real paths that NGINX should use. They are equal if one file has both key reference and chain.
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
    /// Whether `kms-deploy@KEY.timer` deploys it instead of sync.
    var hasOwnTimer: Bool = false

    /// Whether kmsctl is responsible for what it serves.
    package var isManaged: Bool {
        switch origin {
        case .adopted, .joined, .unrecorded, .deployed, .container: true
        case .configuration, .renewalUnit: false
        }
    }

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
    package var title: String { hosts.first ?? name }

    var entry: SiteList.Entry? {
        if case .adopted(let entry) = origin { entry } else { nil }
    }

    /// The edits that replaced the operator's certificate files by kmsctl's. Sync watches their sources.
    var originalEdits: [SiteList.Edit] {
        (entry?.edits ?? []).filter { !$0.isOfKey && $0.target == certificateFile.fileName }
    }

    /// Whether the stored chain replaces the installed one only if it is newer, or was chosen on purpose.
    var followsOnlyNewerChains: Bool { isJoined || (entry != nil && !isRenewedBySync) || followsURL }

    var followsURL: Bool { store?.isRemote == true }

    /// Whether the store is its only source of certificates.
    var needsStoredChain: Bool { entry?.needsStoredChain ?? true }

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

    /// The options of its renewal unit on this machine.
    package var unitOptions: OptionsFile? {
        get throws { if case .unit(let options) = renewedBy { try options.get() } else { nil } }
    }

    /// The directory of its ACME account and of the revocations.
    package var stateDirectory: String {
        renewal?.stateDirectory ?? (try? unitOptions)?.values(of: "--state").last ?? RenewalState.defaultDirectory
    }

    var renewalState: RenewalState {
        get throws {
            let renewalSlot = isRenewedBySync ? slot : (try? unitOptions)?.values(of: "--slot").last
            return try RenewalState(
                directory: stateDirectory, key: key ?? name, scope: [renewalSlot, store?.chainFile])
        }
    }

    /// The timer with which sync or a renewal unit renews it.
    package var timer: String? {
        switch renewedBy {
        case .sync: SyncTimer.name
        case .unit: Timers.renewal(of: key ?? name)
        case .renewer, .server, .manual, .unknown: nil
        }
    }

    /// Whether it gets its certificates only from a store that another machine fills.
    var followsStore: Bool { store != nil && needsStoredChain }

    /// The error for a renewal option that sync cannot apply to it.
    package var notRenewedBySync: CommandFailure {
        let remedy =
            if timer != nil {
                "Its unit renews it. Run `kmsctl cert renew --site \(name.shellWord) --force`."
            } else if followsURL {
                "It follows a published chain. Renew it on the server that publishes it."
            } else if followsStore {
                "It follows its stored chain. Run `kmsctl cert renew` on the machine that renews it, or `kmsctl cert import`."
            } else {
                "To let the renewer renew it, run `kmsctl site add \(title.shellWord) --challenge http` there, or else see self-renewal.md. For another CA, use `kmsctl cert request`."
            }
        return CommandFailure(.input, "sync does not renew \(title)", remedy: remedy)
    }
}
