// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel

/// What is stored about the replacement of a site's key: in the KMS, in the servers' reports, and on its renewer.
package struct RotationFacts {
    package struct Version {
        package let key: Sobject
        package let digest: String
        /// Without placeholders. They are read only if a decision can depend on them.
        package var certificates: [CertificateChain] = []
    }

    /// What is known about a certificate of a stolen version.
    package enum Revocation { case pending, confirmed, refused }

    package struct Reports {
        package let servers: [FleetTable.Server]
        package let servings: [FleetTable.Serving]
        /// Whether a cluster has reports that this login cannot read.
        var isIncomplete: Bool = false
    }

    package let site: StoredSite
    /// The oldest first.
    package private(set) var versions: [Version]
    let ending: KeyHistory.Ending
    /// How many earlier versions the KMS hides, with their certificates.
    package let hiddenCount: Int
    /// In seconds since 1970.
    package let now: Int64
    /// How many of the oldest versions are stolen. A theft always includes the earlier versions.
    package private(set) var stolenCount: Int = 0
    /// Whether an operator has confirmed their revocation on this machine. Anyone who stores a chain can write its record.
    package var isConfirmed: Bool = false
    /// By fingerprint; nil on a machine without the site's ACME account.
    package var revocations: [String: Revocation]?
    /// Whether replaced versions are retired.
    package var retires: Bool
    /// Why the renewer's last attempt to retire a version has failed.
    var retirementFailure: RenewalState.FailedRetirement?
    /// Nil if the KMS keeps none, and until they are read.
    package var reports: Reports?
    /// Without reports, the seconds after which every web server has a new chain.
    package var syncWait: Int64 = Renewer.defaultSyncWait

    /// - Parameters:
    ///   - state: the site's state, if this machine is its renewer.
    ///   - theft: the digest of a version that the operator has just declared stolen.
    package init(_ site: StoredSite, _ history: KeyHistory, state: RenewalState?, theft: String? = nil, now: Int64)
        throws
    {
        self.site = site
        self.now = now
        ending = history.ending
        hiddenCount = history.hiddenCount
        versions = try history.versions.map { Version(key: $0, digest: try $0.publicKeyDigest()) }
        retires = site.record?.renewal == .renewer
        let declared = [theft, site.record?.compromise?.publicKey]
        let lastStolen = versions.lastIndex {
            declared.contains($0.digest) || state?.isCompromised(publicKey: $0.digest) == true
        }
        if let lastStolen {
            let digest = versions[lastStolen].digest
            stolenCount = lastStolen + 1
            isConfirmed = digest == theft || state?.isConfirmedStolen(publicKey: digest) == true
        }
        if stolenCount > 0 || replaced.contains(where: \.isUnretired) {
            try addCertificates(history.chains() + (stolenCount > 0 ? state?.unstored ?? [] : []))
        }
        guard let state else { return }
        revocations = Dictionary(stolenCertificates.map { ($0.fingerprint, state.revocation(of: $0)) }) { first, _ in
            first
        }
    }

    private mutating func addCertificates(_ known: [CertificateChain]) {
        var seen: Set<String> = []
        let chains = ([site.chain] + known).filter {
            !$0.isPlaceholder && seen.insert($0.fingerprint).inserted
        }
        let byKey = Dictionary(grouping: chains, by: \.publicKeyDigest)
        for index in versions.indices { versions[index].certificates = byKey[versions[index].digest] ?? [] }
    }

    /// The index of the version that the site's chain certifies.
    package var current: Int? { versions.lastIndex { site.chain.isFor($0.key) } }

    /// The versions before the current one.
    var replaced: ArraySlice<Version> { versions.prefix(current ?? 0) }

    package var stolen: ArraySlice<Version> { versions.prefix(stolenCount) }

    /// The certificates of stolen versions that a client could still accept, and that their CA can revoke.
    package var stolenCertificates: [CertificateChain] { valid.filter { site.record?.isFromOwnCA($0) != true } }

    /// When the last of the others expires.
    package var endOfUnrevocable: Int64? { valid.filter { site.record?.isFromOwnCA($0) == true }.map(\.expiry).max() }

    private var valid: [CertificateChain] {
        stolen.flatMap(\.certificates).filter { $0.expiry > now && !$0.isSelfSigned }
    }

    package func stolenCertificates(_ revocation: Revocation) -> [CertificateChain] {
        stolenCertificates.filter { revocations?[$0.fingerprint] == revocation }
    }

    /// Whether the site has a certificate for a version that is not stolen.
    package var hasSuccessor: Bool { current ?? -1 >= stolenCount }

    /// Whether no step is left of a theft, or there was none.
    package var isTheftSettled: Bool {
        guard stolenCount > 0 else { return true }
        return hasSuccessor && stolen.allSatisfy(\.key.isRevoked) && stolenCertificates(.pending).isEmpty
    }

    /// An operator's command waits for one sync instead of reports that are hidden, and says so.
    package mutating func readReports(from kms: any KeyManager, for caller: RotationNeed.Caller = .timer) throws {
        guard let servings = try kms.servings(ofKey: site.key) else {
            guard caller == .timer, try kms.causeOfMissingReports() != nil else { return }
            reports = Reports(servers: [], servings: [], isIncomplete: true)
            return
        }
        reports = Reports(servers: try kms.reportedServers(ofGroup: site.groupID) ?? [], servings: servings)
    }
}

extension RotationFacts.Version {
    /// Whether it signs, and nothing will stop that.
    var isUnretired: Bool { key.canSign && key.deactivationDate == nil }
}
