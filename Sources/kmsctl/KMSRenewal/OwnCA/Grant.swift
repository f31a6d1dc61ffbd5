// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSSupport
import OpenSSLCrypto

/// What an administrator has told the renewer to certify for one site.
///
/// It is in the renewer's folder, because a server file can write a site's chain and record in the KMS.
package struct Grant: Codable, Equatable {
    package private(set) var format: Int = 1
    package var authority: String
    package var names: [String]
    package var isForClient: Bool
    /// Nil for the first name.
    package var commonName: String?

    /// In seconds.
    package var lifetime: Int64
    /// The digests of the site's known public keys. A key that the KMS has generated to replace one is certified too.
    package var publicKeys: [String]
    /// Those of imported keys that no administrator has named. Only their replacements are certified.
    package var unchosenKeys: [String]?

    /// Nothing revokes a certificate, so this bounds the use of a stolen key.
    package static var defaultLifetime: Int64 { 7 * 86_400 }
    /// Status fails in a certificate's last quarter. Before that, the renewer's and sync's timers must both have run.
    package static var minTimedLifetime: Int64 { 3 * 3_600 }
    /// Apple's clients accept no longer one.
    package static var lifetimes: ClosedRange<Int64> { 60...824 * 86_400 }

    package init(authority: String, names: [String], isForClient: Bool, lifetime: Int64, publicKeys: [String]) {
        self.authority = authority
        self.names = names
        self.isForClient = isForClient
        self.lifetime = lifetime
        self.publicKeys = publicKeys
    }

    /// The command with which an administrator grants this.
    package func command(forKey key: String) -> String {
        var words = names + ["--key", key, "--issuer", authority]
        if isForClient { words.append("--client") }
        if let commonName { words += ["--common-name", commonName] }
        if lifetime != Self.defaultLifetime { words += ["--lifetime", "\(lifetime / 60)m"] }
        if lifetime < Self.minTimedLifetime { words.append("--force") }
        return "kmsctl site add " + words.map(\.shellWord).joined(separator: " ")
    }
}

/// The file with one site's `Grant`.
package struct GrantFile {
    let path: String

    package func read() throws -> Grant? {
        guard Path.isTaken(path) else { return nil }
        let bytes = try InputFile.text(path, what: "the site's names")
        guard let grant = try? JSONDecoder().decode(Grant.self, from: Data(bytes)), grant.format == 1,
            Grant.lifetimes.contains(grant.lifetime)
        else {
            throw CommandFailure(
                .input, "\(path) is damaged, or from a newer kmsctl",
                remedy: "Restore it. Or delete it, and repeat the site's `kmsctl site add` with --issuer.")
        }
        return grant
    }

    /// Nil deletes it.
    package func write(_ grant: Grant?) throws {
        guard let grant else {
            _ = try PrivateFile.remove(path)
            return
        }
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .prettyPrinted, .withoutEscapingSlashes]
        try PrivateFile.makeFolder(of: path)
        try PrivateFile.replace(path, with: Array(encoder.encode(grant)) + "\n".utf8, mode: 0o600)
    }
}
