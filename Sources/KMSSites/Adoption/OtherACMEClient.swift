// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import Glibc
import KMSAdmin
import KMSChains
import KMSNginx
import KMSSupport

/// certbot, acme.sh or lego, as the client that renews one certificate.
struct OtherACMEClient {
    let name: String
    /// Its settings for the certificate. certbot and acme.sh skip a certificate without this file.
    let file: String
    /// Its own copies of key and certificate, and those that it installs.
    let paths: [String]
    var server: String?
    var usesHTTPChallenge: Bool = true
    /// Why kmsctl cannot take over.
    var obstacle: CommandFailure?

    static var disabledSuffix: String { ".kmsctl-disabled" }

    /// The clients by the public key of their certificate, so that a copied key is recognized too.
    ///
    /// - Parameter files: NGINX's keys and certificates, which may be in a client's directory.
    static func find(near files: [String]) -> [[UInt8]: [OtherACMEClient]] {
        var patterns = ["/etc/letsencrypt", "/usr/local/etc/letsencrypt", "/opt/bitnami/letsencrypt"]
        for parent in ["/etc", "/var/lib", "/opt"] { patterns += [parent + "/acme*", parent + "/lego"] }
        for home in ["/root", "/home/*", Environment.value("HOME") ?? "/root"] {
            patterns += [home + "/.acme.sh", home + "/.lego"]
        }
        var homes =
            patterns.flatMap(NginxConfiguration.expand)
            + ["LE_CONFIG_HOME", "LE_WORKING_DIR"].compactMap(Environment.value)
        homes += files.flatMap { sequence(first: $0.realPath) { Path.parent(of: $0) }.prefix(4).dropFirst(2) }
        var found: [[UInt8]: [OtherACMEClient]] = [:]
        for home in Set(homes.map(\.realPath)).sorted() {
            func glob(_ pattern: String) -> [String] { NginxConfiguration.expand("\(home)/\(pattern)") }
            let clients =
                glob("renewal/*.conf").map(certbot) + glob("*.*/*.conf").map(acmeSh)
                + glob("certificates/*.json").map(lego)
            for case let client? in clients {
                for key in Set(
                    client.paths.filter(isRegular).compactMap { try? CertificateChain(file: $0).publicKeyInfo })
                { found[key, default: []].append(client) }
            }
        }
        return found
    }

    private static func certbot(_ file: String) -> OtherACMEClient? {
        let values = settings(in: file)
        guard values["privkey"] != nil else { return nil }
        var client = OtherACMEClient(
            name: "certbot", file: file, paths: ["cert", "privkey", "fullchain"].compactMap { values[$0] })
        client.server = values["server"] ?? LegoOptions.letsEncrypt
        client.usesHTTPChallenge = ["nginx", "webroot", "standalone"].contains(values["authenticator"])
        client.check(hooks: ["renew_hook", "deploy_hook", "pre_hook", "post_hook"].compactMap { values[$0] })
        return client
    }

    private static func acmeSh(_ file: String) -> OtherACMEClient? {
        let values = settings(in: file)
        guard values["Le_Domain"] != nil else { return nil }
        let own =
            [file.dropLast("conf".count) + "cer", file.dropLast("conf".count) + "key"].map(String.init) + [
                Path.parent(of: file) + "/fullchain.cer"
            ]
        var client = OtherACMEClient(
            name: "acme.sh", file: file,
            paths: own + ["Le_RealCertPath", "Le_RealKeyPath", "Le_RealFullChainPath"].compactMap { values[$0] })
        client.server = values["Le_API"]
        client.usesHTTPChallenge = !(values["Le_Webroot"] ?? "").split(separator: ",").contains {
            $0.hasPrefix("dns") || $0 == "alpn"
        }
        let hooks = ["Le_DeployHook", "Le_ReloadCmd", "Le_RenewHook", "Le_PreHook", "Le_PostHook"].compactMap {
            values[$0]
        }
        client.check(
            hooks: hooks.map { hook in
                guard hook.hasPrefix("__ACME_BASE64__START_"),
                    let bytes = Data(
                        base64Encoded: String(hook.trimmingPrefix("__ACME_BASE64__START_").prefix { $0 != "_" }))
                else { return hook }
                return String(decoding: bytes, as: UTF8.self)
            })
        return client
    }

    /// lego has no list of certificates to renew. The operator's own job names them.
    private static func lego(_ file: String) -> OtherACMEClient? {
        var client = OtherACMEClient(
            name: "lego", file: file, paths: ["crt", "key"].map { file.dropLast("json".count) + $0 })
        client.obstacle = CommandFailure(
            .refused, "lego renews it, and kmsctl cannot stop that",
            remedy: "Remove the site from lego's cron job or timer, delete \(file), and adopt it with --acme-email.")
        return client
    }

    /// A hook may copy the certificate to another program, or open a firewall.
    private mutating func check(hooks: [String]) {
        let harmless: Set<Substring> = [
            "sudo", "systemctl", "service", "nginx", "nginx.service", "reload", "force-reload", "restart", "start",
            "stop", "-s", "-t", "-q",
        ]
        let words = hooks.flatMap { $0.split(whereSeparator: " ;&".contains) }
        guard !words.allSatisfy({ harmless.contains($0.split(separator: "/").last ?? "") }) else { return }
        obstacle = CommandFailure(
            .refused, "\(name) renews it with a hook that does more than reload NGINX",
            remedy: "kmsctl would not run the hook. If nothing needs it, remove it from \(file).")
    }

    private static func isRegular(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
    }

    /// Both clients write `name = value` lines, with optional quotes.
    private static func settings(in file: String) -> [String: String] {
        var values: [String: String] = [:]
        for line in String(decoding: (try? GivenFile(path: file).bytes) ?? [], as: UTF8.self).split(
            whereSeparator: \.isNewline)
        {
            let parts = line.trimmingPrefix("\u{FEFF}").split(separator: "=", maxSplits: 1).map {
                String($0).shellWords?.joined(separator: " ") ?? String($0)
            }
            if parts.count == 2, !parts[1].isEmpty { values[parts[0]] = parts[1] }
        }
        return values
    }
}
