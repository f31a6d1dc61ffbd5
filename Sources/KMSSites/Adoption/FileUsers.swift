// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSNginx
import KMSSupport

/// The configuration files that name a key or certificate file: NGINX's, and those of common other servers.
struct FileUsers {
    private var users: [String: String] = [:]

    private static let programs: [String] = [
        "apache2", "httpd", "haproxy", "postfix", "dovecot", "exim4", "postgresql", "mysql", "mosquitto", "prosody",
        "proftpd", "vsftpd.conf", "turnserver.conf", "stunnel",
    ]

    /// - Parameter edited: directives that are about to name another file.
    init(_ nginx: NginxConfiguration, except edited: Set<NginxDirective> = []) {
        // NGINX finds a certificate's issuer in the chain, so an outdated copy of that does no harm.
        for directive in nginx.directives
        where directive.name.contains("ssl_") && !edited.contains(directive)
            && (edited.isEmpty || directive.name != "ssl_trusted_certificate")
        {
            // A variable can stand for any name, or for a value of a `map`.
            let pattern = directive.value.split(separator: "/", omittingEmptySubsequences: false).map {
                $0.contains("$") ? $0.prefix { $0 != "$" } + "*" : $0
            }.joined(separator: "/")
            for path in NginxConfiguration.expand(nginx.resolve(pattern)) { users[path.realPath] = directive.file }
        }
        if nginx.values(of: "ssl_certificate_key").contains(where: { $0.hasPrefix("$") }) {
            for directive in nginx.directives where !directive.name.contains("ssl_") {
                users[nginx.resolve(directive.words.last ?? "").realPath] = directive.file
            }
        }
        let patterns = Self.programs.flatMap { name in ["", "/*", "/*/*", "/*/*/*"].map { "/etc/\(name)\($0)" } }
        for file in patterns.flatMap(NginxConfiguration.expand) where !file.contains("-available/") {
            if file.realPath != file { users[file.realPath] = file }
            for line in ((try? GivenFile(path: file).bytes) ?? []).split(whereSeparator: { $0 == UInt8(ascii: "\n") }) {
                let words = line.prefix { $0 != UInt8(ascii: "#") }.split(whereSeparator: " \t\r\"'=<,;".utf8.contains)
                for word in words where word.first == UInt8(ascii: "/") {
                    users[String(decoding: word, as: UTF8.self).realPath] = file
                }
            }
        }
    }

    func user(of path: String) -> String? { users[path.realPath] }
}
