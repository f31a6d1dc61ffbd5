// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSChains
import KMSSupport
import OpenSSLCrypto

/// certbot, acme.sh or lego, as the client that renews one certificate.
package struct OtherACMEClient {
    package enum Challenge {
        /// The client answers HTTP-01 by itself, or by a temporary change to NGINX.
        case http(port: UInt16?)
        /// It writes the challenges of all names into this directory.
        case webroot(String)
        case other
    }

    package let name: String
    /// Its settings for the certificate. certbot and acme.sh skip a certificate without this file.
    package let file: String
    /// The directories that only the client uses.
    package let directories: [String]
    /// Its own copy of the private key.
    package let keyFile: String
    /// Its copies of key and certificate, and those that it installs.
    package let paths: [String]
    /// The pattern of the files with its earlier certificates.
    var archive: String?
    package var server: String?
    package var accountKeyFile: String?
    package var preferences: OrderPreferences = OrderPreferences()
    package var challenge: Challenge = .http(port: nil)
    /// Whether NGINX serves its challenges from a directory.
    var usesWebroot: Bool = false
    /// The names and the expiry of its certificate.
    package private(set) var names: Set<String> = []
    package private(set) var expiry: Int64 = 0
    /// Everything that runs with a renewal.
    package var hooks: [Hook] = []
    /// Its settings that kmsctl does not have or does not know, each with its file. Their values can be secrets.
    package var unsupportedSettings: [String] = []
    /// Whether it was told to keep the key, as for a TLSA record or an app's pin.
    package var keepsKey: Bool = false
    /// Whether its timer renews the certificate.
    package var isAutomatic: Bool = true
    /// Why kmsctl cannot take over.
    package var obstacle: CommandFailure?

    package static var disabledSuffix: String { ".kmsctl-disabled" }

    /// The clients by the public key of their certificate, so that a copied key is recognized too.
    ///
    /// - Parameters:
    ///   - files: NGINX's keys and certificates, which may be in a client's directory.
    ///   - root: see `LocalNginx.searchRoot`.
    ///   - known: the scheduled jobs, if the caller has read them.
    package static func find(near files: [String], root: String, jobs known: [ScheduledJob]? = nil) -> [[UInt8]:
        [OtherACMEClient]]
    {
        let jobs = known ?? ScheduledJob.all(root: root)
        var found: [[UInt8]: [OtherACMEClient]] = [:]
        var seen: Set<String> = []
        let homes = homes(near: files, root: root, jobs)
        // The home of acme.sh knows the accounts of a directory that only has its certificates, so it comes first.
        let clients =
            homes.flatMap { certbot(in: $0, root: root, jobs) + lego(in: $0) }
            + (homes.filter(isAcmeShHome) + homes.filter { !isAcmeShHome($0) }).flatMap { acmeSh(in: $0, jobs) }
        for var client in clients where seen.insert(client.file.realPath).inserted {
            let chains = client.paths.filter { owner(of: $0) != nil }.compactMap { try? CertificateChain(file: $0) }
            client.names = Set(chains.flatMap(\.names).map(\.text))
            client.expiry = chains.map(\.expiry).max() ?? 0
            let keys = chains.map(\.publicKeyInfo)
            for key in Set(keys) where client.isEntitled(to: key) { found[key, default: []].append(client) }
        }
        return found
    }

    /// Its other certificates for this key that are still valid, the latest first.
    package func earlierCertificates(than chain: CertificateChain, now: Int64) -> [CertificateChain] {
        (archive.map(NginxConfiguration.expand) ?? []).filter { Self.owner(of: $0) != nil }
            .compactMap { try? CertificateChain(file: $0) }
            .filter { $0.publicKeyInfo == chain.publicKeyInfo && $0.leaf.der != chain.leaf.der && $0.expiry > now }
            .sorted { $0.expiry > $1.expiry }
    }

    /// Whether its challenges reach it through NGINX. Its own server on that port, or its own edit of NGINX, bypasses that.
    package func dependsOnNginx(onPort port: UInt16) -> Bool {
        if case .http(let own?) = challenge, own != port { return true }
        return usesWebroot
    }

    private static func homes(near files: [String], root: String, _ jobs: [ScheduledJob]) -> [String] {
        var patterns = ["/etc/letsencrypt", "/usr/local/etc/letsencrypt", "/opt/bitnami/letsencrypt"]
        for parent in ["/etc", "/var/lib", "/opt"] { patterns += [parent + "/acme*", parent + "/lego"] }
        for home in ["/root", "/home/*", "/opt/*", Environment.value("HOME") ?? "/root"] {
            patterns += [home + "/.acme.sh", home + "/.lego"]
        }
        var homes = patterns.flatMap { NginxConfiguration.expand(root + $0) }
        homes += ["LE_CONFIG_HOME", "LE_WORKING_DIR"].compactMap(Environment.value)
        homes += jobs.flatMap { $0.values(of: ["--home", "--config-home", "--cert-home", "--config-dir"]) }
        homes += files.flatMap { sequence(first: $0.realPath) { Path.parent(of: $0) }.prefix(4).dropFirst(2) }
        return Set(homes.map(\.realPath)).sorted()
    }

    /// Any user can copy a certificate, or link to its key. Only the key's owner may choose the CA.
    private func isEntitled(to publicKey: [UInt8]) -> Bool {
        guard let owner = Self.owner(of: file) else { return false }
        if owner == 0 || owner == geteuid() { return true }
        let files = [keyFile, accountKeyFile].compactMap(\.self)
        return files.allSatisfy { Self.owner(of: $0) == owner }
            && (try? KeySurvey.key(in: keyFile, passwordFile: nil)).map {
                $0.content != nil && $0.publicKey == publicKey
            }
                == true
    }

    /// Returns nil unless the path leads to a regular file.
    static func owner(of path: String) -> uid_t? {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG ? status.st_uid : nil
    }

    /// lego has no list of certificates to renew. The operator's own job names them.
    private static func lego(in home: String) -> [OtherACMEClient] {
        NginxConfiguration.expand(home + "/certificates/*.json").map { file in
            let stem = String(file.dropLast("json".count))
            var client = OtherACMEClient(
                name: "lego", file: file, directories: [home], keyFile: stem + "key",
                paths: [stem + "crt", stem + "key"])
            client.obstacle = CommandFailure(
                .refused, "lego renews it, and kmsctl cannot stop that",
                remedy: "Remove the site from lego's cron job or timer, delete \(file), and adopt the site again."
            )
            return client
        }
    }

    /// The lines of a client's file or script. A file that cannot be read has none.
    package static func lines(of file: String) -> [String] {
        guard owner(of: file) != nil, var given = try? GivenFile(path: file) else { return [] }
        return given.takeContent().text.split(whereSeparator: \.isNewline).map {
            String($0.drop(while: \.isWhitespace))
        }
    }

    /// certbot and acme.sh write `name = value` lines, with optional quotes.
    package static func settings(in file: String) -> [String: String] { settings(inLines: lines(of: file)) }

    package static func settings(inLines lines: some Sequence<String>) -> [String: String] {
        var values: [String: String] = [:]
        for line in lines where !line.hasPrefix("#") {
            let parts = line.split(separator: "=", maxSplits: 1).map {
                String($0).shellWords?.joined(separator: " ") ?? String($0)
            }
            if parts.count == 2, !parts[1].isEmpty { values[parts[0]] = parts[1] }
        }
        return values
    }
}
