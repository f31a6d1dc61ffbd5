// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSFleet
import KMSModel
import KMSRenewal
import OpenSSLCrypto

/// What was seen of one site. It is only data, so that the decision needs nothing else.
package struct Observation {
    /// What the server's configuration names.
    package enum Use {
        case ownFiles
        /// The file that the site had before its adoption.
        case original(String)
        case nothing
    }

    /// What is wrong with the site's files.
    package enum Defect {
        /// The file is missing or empty, or has only a placeholder.
        case missing(String)
        /// The file has something that kmsctl must not overwrite.
        case unusable(CommandFailure)
        case keyMismatch
    }

    /// The certificate file that the site had before its adoption. Other programs may still write to it.
    package enum Original {
        /// It has nothing that the site needs.
        case unchanged
        case new(CertificateChain, file: String)
        /// `isComplete` says that the certificate is for this site, and that the original key file has its key.
        case otherKey(file: String, isComplete: Bool)
        case unusable(CommandFailure)
    }

    package enum KMS {
        case notAsked
        case unavailable(CommandFailure)
        case shows(KeyVersions)
    }

    /// The current chain of the site's store.
    package enum Stored {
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

    struct ListenerFault {
        let cause: String
        /// Whether the server has refused a client with only TLS 1.2.
        var isOfVersion: Bool = false
        var isTimeout: Bool = false
    }

    /// Seconds since 1970.
    package let now: Int64

    // The configuration and the files.
    package var use: Use = .ownFiles
    /// What only this kind of server knows.
    package var server: (any ServerFacts)?
    package var original: Original = .unchanged
    /// See `Machine.option`.
    package var option: String = ""
    package var defect: Defect?
    package var installed: CertificateChain?
    /// Whether the installed chain is for a key that the site had replaced.
    var hasFormerKey: Bool = false
    /// The public key of the placeholder in its file.
    var placeholderKey: [UInt8]?
    var hasPlaceholder: Bool { placeholderKey != nil }
    /// Whether a deployment was interrupted, or the file's key reference is not the one that kmsctl would write.
    var needsRewrite: Bool = false
    /// Why clients reject the installed chain.
    package var flaw: ChainProblem?
    /// The names of each TLS block that uses its certificate.
    package var serverNames: [[AlternativeName]] = []
    /// The names of the installed certificate that none of these blocks has.
    package var unusedNames: [AlternativeName] = []

    // The running server.
    package var served: Served = .unknown("no handshake was made")
    /// Why another address, name or protocol version does not get the site.
    var listenerFault: ListenerFault?
    /// Whether the server has not run since its adoption.
    package var awaitsFirstStart: Bool = false
    /// The target of the handshake, if there was one.
    package var probe: TLSProbe?
    /// The targets of its server's further handshakes.
    package var otherProbes: Set<TLSProbe> = []
    /// What a handshake would select it with, also if none was made.
    package var target: TLSProbe?

    /// What the server still sends from a file that is lost, if no store has that certificate.
    package var survivor: (chain: CertificateChain, reference: String)?
    /// Whether the server may still send a lost file, but no handshake from this machine reaches the site.
    package var hasUnknownSurvivor: Bool = false

    /// The families to which the server's configuration does not let the site's key change.
    package var unfitFamilies: Set<ObjectType> = []

    // The KMS and the store.
    package var kms: KMS = .notAsked
    package var stored: Stored = .unknown
    /// The name of its stored chain, if that is disabled.
    package var disabledChain: String?
    /// The name of the key that the site should use. A stored chain can move it to another one.
    package var keyName: String?
    /// The name under which the KMS has the installed chain's key.
    package var installedKeyName: String?
    /// The store's chains, the newest first. They are read only if a decision depends on them.
    package var history: [CertificateChain] = []
    /// The fingerprints of those that some clients of the installed chain would reject.
    var downgrades: Set<String> = []
    package var fallbackGap: CommandFailure?
    var isInFallback: Bool = false

    // The CA and the timers.
    /// The fingerprints of those chains that kmsctl has revoked.
    package var revoked: Set<String> = []
    /// Nil unless this machine renews the site.
    var renewalFacts: RenewalNeed.Facts?
    /// Whether this server renews the site, and the replacement of its stolen key is unfinished.
    var hasStolenKey: Bool = false
    package var lastRenewal: RenewalResult?
    /// When this machine renews the stored chain.
    package var renewalTime: Int64? { renewalFacts?.nextOrder }
    /// Why the server would not answer the renewer's challenges.
    package var challengeGap: CommandFailure?
    package var schedule: Schedule = .running
    /// What only an attempt shows, as sync has recorded it.
    package var attempts: SyncState.Entry = SyncState.Entry()

    package var keys: KeyVersions? {
        if case .shows(let keys) = kms { keys } else { nil }
    }

    package var hasLostKey: Bool { keys != nil && keys?.newest == nil }

    /// When the installed chain's key stops signing. If this run has not asked the KMS, an earlier one has.
    var keyExpiry: Int64? {
        guard let keys, let installed else { return attempts.keyExpiry }
        return keys.expiries[installed.publicKeyInfo]
    }

    package var storedChain: CertificateChain? {
        if case .chain(let chain) = stored { chain } else { nil }
    }

    package var record: SiteRecord? { storedChain?.notes.site }

    package var newOriginal: (chain: CertificateChain, file: String)? {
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

    package var isPending: Bool { if case .pending = served { true } else { false } }

    package var ignoresStoredChain: Bool { storedChain.map { $0.leaf.der != installed?.leaf.der } ?? false }

    /// Whether the store has had this certificate.
    func wasStored(_ chain: CertificateChain) -> Bool { history.contains { $0.leaf.der == chain.leaf.der } }

    package func isRevoked(_ chain: CertificateChain) -> Bool { revoked.contains(chain.fingerprint) }

    /// It is assumed if the KMS was not asked.
    package func canSign(for chain: CertificateChain) -> Bool {
        keys.map { $0.canSign[chain.publicKeyInfo] == true } ?? true
    }

    var knownChains: [CertificateChain] { history + [storedChain, installed, newOriginal?.chain].compactMap(\.self) }

    package var hasUncertifiedKey: Bool { keys?.lacksCertificate(among: knownChains) == true }
}
