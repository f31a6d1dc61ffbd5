// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSSupport

/// What Postfix's own commands say about its configuration.
package enum Postfix {
    static var folder: String { "/etc/postfix" }

    /// Empty if Postfix is not installed.
    static func value(of setting: String, in folder: String = folder, expanded: Bool = true) -> String {
        let result = try? Subprocess.capture(
            [
                "/bin/sh", "-c", "exec /usr/sbin/postconf \"$@\" 2>/dev/null", "sh", "-c", folder,
                expanded ? "-hx" : "-h", setting,
            ],
            environment: .basic)
        return result?.failure == nil ? result?.output ?? "" : ""
    }

    private static func list(_ setting: String) -> [String] {
        value(of: setting).split { $0.isWhitespace || $0 == "," }.map(String.init)
    }

    /// The entries of `tls_server_sni_maps` for these names. Each has a private key and its chain.
    package static func entries(for names: [String]) -> [(table: String, name: String, content: Secret)] {
        guard PrivateFile.exists(folder + "/main.cf") else { return [] }
        let tables = list("tls_server_sni_maps")
        // A parent domain with a leading dot matches too.
        let keys = names.flatMap { name in [name] + (name.firstIndex(of: ".").map { [String(name[$0...])] } ?? []) }
            .unique
        return tables.flatMap { table in
            keys.filter { !$0.hasPrefix("-") }.compactMap { name in
                let result = try? Subprocess.capture(
                    ["/usr/sbin/postmap", "-F", "-q", name, table], environment: .basic)
                return result.flatMap { $0.failure == nil ? (table, name, Secret($0.output)) : nil }
            }
        }
    }

    /// Fails if Postfix would need a key reference where it reads none.
    static func check(_ chain: CertificateChain, host: String) throws {
        if let entry = entries(for: [host] + chain.names.map(\.text)).first {
            throw CommandFailure(
                .refused, "Postfix serves \(entry.name) from \(entry.table), which cannot have a key reference",
                remedy:
                    "Take that name out of the table, and reload Postfix. Its default certificate must then have the name: `kmsctl site add DEFAULT_SITE \(host.shellWord)`. Or keep this site's key file and renewal."
            )
        }
        let keys = list("smtpd_tls_chain_files").compactMap(Secret.content).map {
            $0.text.ranges(of: "PRIVATE KEY-----").count / 2
        }
        guard keys.reduce(0, +) > 1 else { return }
        throw CommandFailure(
            .refused, "smtpd_tls_chain_files has several keys, and cannot have a key reference",
            remedy:
                "Name them in smtpd_tls_cert_file, smtpd_tls_eccert_file and their key settings instead, and reload Postfix."
        )
    }
}
