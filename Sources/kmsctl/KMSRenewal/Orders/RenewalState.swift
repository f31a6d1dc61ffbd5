// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// kmsctl's own directory in `--state`. Everything beside it may belong to a site that runs lego itself.
package struct RenewalState {
    /// The last run that succeeded, and the digest of the key's newest version at that time.
    struct Check: Codable, Equatable {
        let time: Int64
        let publicKey: String
    }

    /// The last attempt to retire a replaced version, if the KMS has refused it.
    struct FailedRetirement: Codable, Equatable {
        let time: Int64
        let message: String
    }

    /// What the runs for one key remember.
    package struct Record: Codable, Equatable {
        /// The fingerprint of the current certificate, its ACME server, and the time that this has suggested.
        package var certificate: String?
        package var server: String?
        var suggestedTime: Int64?
        /// A digest of the options of the last order, and its time.
        package var settings: String?
        var lastOrder: Int64?
        /// The times of the last two orders, if the CA had asked for them.
        var advisedOrders: [Int64] = []
        var backoff: OrderBackoff = OrderBackoff()
        /// Since when an order has been waiting for web servers.
        var waitingSince: Int64?
        /// Until when a chain that a rollback has restored stays.
        var heldUntil: Int64?
        var checked: Check?
        /// Read it by `RenewalJob.lastResult`, which knows whether it still applies.
        package var lastResult: RenewalResult?
        var failedRetirement: FailedRetirement?

        private enum CodingKeys: String, CodingKey {
            case certificate, server, suggestedTime, settings, lastOrder, advisedOrders, backoff, waitingSince
            case heldUntil, checked, failedRetirement
            case lastResult = "proof"
        }

        package var hasFailure: Bool { lastResult?.failure != nil }

        /// When a chain is due, by the CA's last advice or else by its lifetime.
        package func renewalTime(of chain: CertificateChain, now: Int64) -> Int64 {
            let hold = endOfHold(of: chain, now: now) ?? .min
            guard certificate == chain.fingerprint else { return max(chain.renewalTime, hold) }
            // No CA plans a renewal this early. It has revoked the certificate, or is about to.
            let early = chain.validity.lowerBound + (chain.expiry - chain.validity.lowerBound) * 2 / 5
            if let suggestedTime, suggestedTime < early { return suggestedTime }
            return max(suggestedTime ?? chain.renewalTime, hold)
        }

        /// A rollback usually restores a chain that is due. It stays for half of its remaining time, up to a week.
        func endOfHold(of chain: CertificateChain, now: Int64) -> Int64? {
            guard chain.notes.isRestored == true else { return nil }
            if certificate == chain.fingerprint, let heldUntil { return heldUntil }
            return now + min(7 * 86_400, (chain.expiry - now) / 2)
        }
    }

    private let directory: String
    private var own: String { directory + "/kmsctl-renew" }
    private let site: String
    /// Whether other keys can be renewed concurrently. That needs a lego that has no port and no account file of its own.
    package var hasOwnLock: Bool = false

    package static var defaultDirectory: String { "/var/lib/kms-renew" }

    /// - Parameter scope: what distinguishes keys with the same name, such as the slot.
    package init(directory: String, key: String, scope: [String?] = []) throws {
        self.directory = directory
        let readable = key.filter { $0.isASCII && ($0.isLetter || $0.isNumber || "-_.".contains($0)) }.prefix(100)
        site = try "\(readable)-\(Self.digest([key] + scope.map { $0 ?? "" }).prefix(12))"
    }

    package static func digest(_ words: [String]) throws -> String {
        let hash = try Digest.hash(Array(words.joined(separator: "\0").utf8), .sha256, in: ToolContext.get())
        return String(decoding: Hex.encode(hash), as: UTF8.self)
    }

    /// lego inherits the lock, because it may outlive a kmsctl that is killed.
    package func whileLocked<Result>(_ body: () throws -> Result) throws -> Result {
        try PrivateFile.makeFolder(of: recordFile)
        guard hasOwnLock else { return try DirectoryLock.holding(directory, isInherited: true, body) }
        return try DirectoryLock.holding(directory, isInherited: true, isShared: true) {
            try DirectoryLock.holding(own, file: lockName, isInherited: true, body)
        }
    }

    private var lockName: String { ".\(site).lock" }

    /// Whether another command is working on this key.
    var isBusy: Bool { DirectoryLock.isHeld(own, file: lockName) }

    package var recordFile: String { "\(own)/\(site).json" }

    /// A damaged record must not stop renewals, so it is ignored.
    package func read() -> Record {
        (try? Record(stored: Data(GivenFile(path: recordFile).bytes))) ?? Record()
    }

    package func write(_ record: Record) throws {
        if record != read() {
            try PrivateFile.replace(recordFile, with: Array(JSONEncoder().encode(record)), mode: 0o600)
        }
    }

    /// Deletes what the runs for this key have left.
    package func forget() throws { try [recordFile, orderDirectory, unstoredDirectory].forEach(remove) }

    /// Keeps only the certificates, for a site that moves to a key with another name.
    package func move(to new: RenewalState) throws {
        for chain in unstored { try new.keepUnstored(at: .min, and: chain) }
        try forget()
    }

    // MARK: Orders

    /// It holds a certificate from its order until it is stored.
    var orderDirectory: String { "\(own)/\(site).order" }

    private var unstoredDirectory: String { "\(own)/\(site).unstored" }

    /// The certificates that the CA has issued and the KMS may lack, because they were refused, interrupted or replaced.
    package var unstored: [CertificateChain] { [orderDirectory, unstoredDirectory].flatMap(chains) }

    func unstoredFile(of chain: CertificateChain) -> String {
        "\(unstoredDirectory)/certificates/\(chain.fingerprint).crt"
    }

    /// Saves the last order's certificate before the next order. Until it expires, a theft must revoke it.
    ///
    /// - Parameter replaced: a chain that its store may forget.
    func keepUnstored(at now: Int64, and replaced: CertificateChain? = nil) throws {
        for chain in unstored + [replaced].compactMap(\.self) where !chain.isPlaceholder {
            let file = unstoredFile(of: chain)
            guard chain.expiry > now else {
                try remove(file)
                continue
            }
            try PrivateFile.makeFolder(of: file)
            try PrivateFile.replace(file, with: chain.pem(), mode: 0o600)
        }
    }

    /// Runs `body` with an empty directory, and deletes that afterwards.
    package func withScratchDirectory<Result>(_ body: (String) throws -> Result) throws -> Result {
        let path = hasOwnLock ? "\(own)/\(site).scratch" : own + "/scratch"
        defer { try? remove(path) }
        return try body(emptied(path))
    }

    func emptied(_ path: String) throws -> String {
        try remove(path)
        try PrivateFile.makeFolder(of: path + "/.")
        return path
    }

    package func remove(_ path: String) throws {
        guard Path.isTaken(path), (try? FileManager.default.removeItem(atPath: path)) == nil else { return }
        throw PrivateFile.failure(path)
    }

    package func chains(in path: String) -> [CertificateChain] {
        ((try? GivenFile.names(inFolder: path + "/certificates")) ?? []).filter { $0.hasSuffix(".crt") }
            .compactMap { try? CertificateChain(file: "\(path)/certificates/\($0)") }
    }

    /// Saves the chain of a site that kmsctl no longer manages, and returns the file's path.
    package func keep(_ chain: CertificateChain) throws -> String {
        let path = "\(own)/\(site)-\(chain.fingerprint.prefix(8)).crt"
        try PrivateFile.makeFolder(of: path)
        try PrivateFile.replace(path, with: chain.pem(), mode: 0o644)
        return path
    }

    // MARK: Revocations

    /// The reason code of RFC 5280, section 5.3.1.
    package static var keyCompromise: Int { 1 }

    /// Whether this machine has reported the key with this digest as stolen. A restored KMS has forgotten that.
    func isCompromised(publicKey digest: String) -> Bool {
        Path.isTaken(compromiseFile(of: digest)) || isConfirmedStolen(publicKey: digest)
    }

    /// Whether an operator has ordered this machine to revoke that key.
    package func isConfirmedStolen(publicKey digest: String) -> Bool { Path.isTaken(theftFile(of: digest)) }

    /// Whether the procedure for that key is finished, for a renewer whose credential cannot finish it.
    package func isReplaced(stolenKey digest: String) -> Bool { Path.isTaken(theftFile(of: digest) + "-replaced") }

    package func markReplaced(stolenKey digest: String) throws {
        try PrivateFile.replace(theftFile(of: digest) + "-replaced", with: [], mode: 0o600)
    }

    func confirmStolen(publicKey digest: String) throws {
        try PrivateFile.makeFolder(of: recordFile)
        try PrivateFile.replace(theftFile(of: digest), with: [], mode: 0o600)
    }

    private func theftFile(of digest: String) -> String { "\(own)/\(digest).stolen" }

    package func markKeyCompromised(of chain: CertificateChain) throws {
        try PrivateFile.replace(compromiseFile(of: chain.publicKeyDigest), with: [], mode: 0o600)
    }

    private func compromiseFile(of digest: String) -> String { "\(own)/\(digest).compromised" }

    /// Whether `cert revoke` has revoked it on this machine.
    package func isRevoked(_ chain: CertificateChain) -> Bool { Path.isTaken(revocationFile(of: chain)) }

    /// An earlier release left an empty file, even if lego had revoked nothing.
    package func isConfirmedRevoked(_ chain: CertificateChain) -> Bool {
        !PrivateFile.isMissingOrEmpty(revocationFile(of: chain))
    }

    /// Revokes a certificate at the CA, and records that.
    package func revoke(_ chain: CertificateChain, reason: Int, with client: any Issuer) throws {
        try whileLocked {
            try client.checkReady()
            if reason == Self.keyCompromise { try markKeyCompromised(of: chain) }
            try withScratchDirectory { try client.revoke(chain, reason: reason, in: $0) }
            try markRevoked(chain)
        }
    }

    package func markRevoked(_ chain: CertificateChain) throws {
        try PrivateFile.replace(revocationFile(of: chain), with: Array("confirmed\n".utf8), mode: 0o600)
    }

    /// Notes that the CA lets none of this machine's accounts revoke it.
    func markRefused(_ chain: CertificateChain) throws {
        try PrivateFile.replace(refusalFile(of: chain), with: [], mode: 0o600)
    }

    package func revocation(of chain: CertificateChain) -> RotationFacts.Revocation {
        if isConfirmedRevoked(chain) { return .confirmed }
        return Path.isTaken(refusalFile(of: chain)) ? .refused : .pending
    }

    private func refusalFile(of chain: CertificateChain) -> String { "\(own)/\(chain.fingerprint).refused" }

    private func revocationFile(of chain: CertificateChain) -> String { "\(own)/\(chain.fingerprint).revoked" }
}

extension RenewalState.Record {
    /// Makes this the current certificate, and forgets what was known of the last one.
    package mutating func adopt(_ chain: CertificateChain?, from acmeServer: String) {
        certificate = chain?.fingerprint
        server = acmeServer
        suggestedTime = nil
        advisedOrders = []
        heldUntil = nil
        checked = nil
    }
}
