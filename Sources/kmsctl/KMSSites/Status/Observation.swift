// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSFleet
import KMSNginx
import OpenSSLCrypto

/// What was seen of one site. It is only data, so that the decision needs nothing else.
package struct Observation {
    /// What NGINX's configuration names.
    enum Use {
        case ownFiles
        /// The file that the site had before its adoption.
        case original(String)
        case nothing
    }

    /// What is wrong with the site's files.
    enum Defect {
        /// The file is missing or empty, or has only a placeholder.
        case missing(String)
        /// The file has something that kmsctl must not overwrite.
        case unusable(CommandFailure)
        case keyMismatch
    }

    /// The certificate file that the site had before its adoption. Other programs may still write to it.
    enum Original {
        /// It has nothing that the site needs.
        case unchanged
        case new(CertificateChain, file: String)
        /// `isComplete` says that the certificate is for this site, and that the original key file has its key.
        case otherKey(file: String, isComplete: Bool)
        case unusable(CommandFailure)
    }

    enum KMS {
        case notAsked
        case unavailable(CommandFailure)
        case shows(KeyVersions)
    }

    /// The current chain of the site's store.
    enum Stored {
        case unknown
        case nothing
        case unusable(CommandFailure)
        case chain(CertificateChain)
    }

    /// Whether anything will run the site's next step.
    package enum Schedule {
        case running
        /// The timer that the adoption enabled is not running.
        case stopped(timer: String)
        /// Nothing shows that a timer or cron runs. The text is the remedy.
        case doubtful(String)
    }

    /// Seconds since 1970.
    let now: Int64

    // The configuration and the files.
    var use: Use = .ownFiles
    /// A key file that has replaced the key reference in one of the site's blocks.
    var strayKeyFile: String?
    /// Whether the site had a `server` block, and no block has its names now.
    var hasLostClients: Bool = false
    var hasSiteList: Bool = true
    var original: Original = .unchanged
    /// What a command needs to select this NGINX.
    var nginxOption: String = ""
    /// The file with the server's credential, for a remedy whose command does not use the module's.
    var credentialFile: String?
    var defect: Defect?
    package var installed: CertificateChain?
    /// Whether the installed chain is for a key that the site had replaced.
    var hasFormerKey: Bool = false
    /// The public key of the placeholder in its file.
    var placeholderKey: [UInt8]?
    var hasPlaceholder: Bool { placeholderKey != nil }
    /// Whether a deployment was interrupted, or the file's key reference is not the one that kmsctl would write.
    var needsRewrite: Bool = false
    /// Why clients reject the installed chain.
    var flaw: ChainProblem?
    /// The names of each TLS block that uses its certificate.
    var serverNames: [[AlternativeName]] = []
    /// The names of the installed certificate that none of these blocks has.
    var unusedNames: [AlternativeName] = []

    // The running NGINX.
    package var served: Served = .unknown("no handshake was made")
    /// Whether no NGINX was found, although something has accepted the handshake's connection.
    var hasOtherListener: Bool = false
    /// Whether NGINX has not run since the server's adoption.
    package var awaitsFirstStart: Bool = false
    /// The target of the handshake, if there was one.
    package var probe: TLSProbe?
    /// What a handshake would select it with, also if none was made.
    var target: TLSProbe?
    /// Whether its `server` blocks lack the name or the local address that a handshake needs.
    var isUnselectable: Bool = false
    /// What NGINX still serves from a file that is lost, if no store has that certificate.
    var survivor: (chain: CertificateChain, reference: String)?
    /// Whether NGINX may still serve a lost file, but no handshake from this machine reaches the site.
    var hasUnknownSurvivor: Bool = false

    /// Whether a service still has its own key, as far as kmsctl can tell.
    var awaitsSwitch: Bool = false
    /// Whether a service has started before its variables or settings were written.
    var needsRestart: Bool = false
    var sendsOnlyLeaf: Bool = false
    /// See `ServiceFiles.gap`.
    var serviceGap: String?
    /// Whether a file under /etc names a service's files; nil after a quick check.
    var isNamedInConfiguration: Bool?

    // The KMS and the store.
    var kms: KMS = .notAsked
    var stored: Stored = .unknown
    /// The name of its stored chain, if that is disabled.
    var disabledChain: String?
    /// The name of the key that the site should use. A stored chain can move it to another one.
    var keyName: String?
    /// The name under which the KMS has the installed chain's key.
    var installedKeyName: String?
    /// The store's chains, the newest first. They are read only if a decision depends on them.
    var history: [CertificateChain] = []
    /// The fingerprints of those that some clients of the installed chain would reject.
    var downgrades: Set<String> = []
    package var fallbackGap: CommandFailure?
    var isInFallback: Bool = false

    // The CA and the timers.
    /// The fingerprints of those chains that kmsctl has revoked.
    var revoked: Set<String> = []
    /// Nil unless this machine renews the site.
    var renewalFacts: RenewalNeed.Facts?
    var lastRenewal: RenewalResult?
    /// When this machine renews the stored chain.
    package var renewalTime: Int64? { renewalFacts?.nextOrder }
    /// Why NGINX would not answer the renewer's challenges.
    var challengeGap: CommandFailure?
    package var schedule: Schedule = .running
    /// What only an attempt shows, as sync has recorded it.
    var attempts: SyncState.Entry = SyncState.Entry()

    var keys: KeyVersions? {
        if case .shows(let keys) = kms { keys } else { nil }
    }

    var hasLostKey: Bool { keys != nil && keys?.newest == nil }

    /// When the installed chain's key stops signing. If this run has not asked the KMS, an earlier one has.
    var keyExpiry: Int64? {
        guard let keys, let installed else { return attempts.keyExpiry }
        return keys.expiries[installed.publicKeyInfo]
    }

    var storedChain: CertificateChain? {
        if case .chain(let chain) = stored { chain } else { nil }
    }

    var record: SiteRecord? { storedChain?.notes.site }

    var newOriginal: (chain: CertificateChain, file: String)? {
        if case .new(let chain, let file) = original { (chain, file) } else { nil }
    }

    /// The chain that clients get, as far as that is known.
    package var servedChain: CertificateChain? {
        if case .other(_, let chain) = served { chain } else { installed }
    }

    /// Whether a handshake with the site's own chain has succeeded.
    package var hasSigned: Bool {
        if case .served = served { true } else { false }
    }

    package var ignoresStoredChain: Bool { storedChain.map { $0.leaf.der != installed?.leaf.der } ?? false }

    /// Whether the store has had this certificate.
    func wasStored(_ chain: CertificateChain) -> Bool { history.contains { $0.leaf.der == chain.leaf.der } }

    func isRevoked(_ chain: CertificateChain) -> Bool { revoked.contains(chain.fingerprint) }

    /// It is assumed if the KMS was not asked.
    func canSign(for chain: CertificateChain) -> Bool { keys.map { $0.canSign[chain.publicKeyInfo] == true } ?? true }

    var knownChains: [CertificateChain] { history + [storedChain, installed, newOriginal?.chain].compactMap(\.self) }

    var hasUncertifiedKey: Bool { keys?.lacksCertificate(among: knownChains) == true }
}
