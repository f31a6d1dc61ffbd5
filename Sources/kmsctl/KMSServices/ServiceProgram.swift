// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSServing
import KMSSupport

/// What kmsctl knows about a program, as Debian packages it.
package struct ServiceProgram {
    /// Lines for one of its configuration files.
    package struct Lines: Encodable {
        package let file: String
        package var lines: [String]
    }

    /// What the lines name.
    package struct Values {
        package let certificate: String
        package let key: String
        /// Each is NAME=VALUE.
        package let variables: [String]
        /// The provider cannot decrypt, so RSA key exchange must be off.
        let hasRSAKey: Bool
    }

    package let name: String
    /// Its unit, its processes and its folder in /etc have one of these names.
    package let aliases: [String]
    /// Who loads the key.
    package var user: String = "root"
    /// Its usual port, and the protocol of its ports that begin in plain text.
    package let port: UInt16
    package var startTLS: StartTLS?
    /// Whether its processes get the variables of its unit.
    var keepsVariables: Bool = true
    package let lines: (Values) -> [Lines]

    package static var all: [ServiceProgram] { [haproxy, apache, postfix, dovecot, postgresql, mosquitto] }

    package static func named(_ name: String) -> ServiceProgram? {
        all.first { $0.name == name || $0.aliases.contains(name) }
    }

    /// The program whose configuration has this file.
    package static func owning(_ file: String, below root: String) -> ServiceProgram? {
        all.first { $0.aliases.contains { file.hasPrefix("\(root.realPathOrEmpty)/etc/\($0)/") } }
    }

    static func isValid(name: String) -> Bool {
        (1...64).contains(name.count) && name.first != "-"
            && name.allSatisfy { $0.isASCII && ($0.isLowercase || $0.isNumber || "-_".contains($0)) }
    }

    private static var haproxy: ServiceProgram {
        ServiceProgram(name: "haproxy", aliases: ["haproxy"], port: 443) { values in
            [
                Lines(
                    file: "/etc/haproxy/haproxy.cfg, in the site's bind line", lines: ["ssl crt \(values.certificate)"]),
                Lines(
                    file: "/etc/haproxy/haproxy.cfg, in global, and without a chroot line", lines: ["ssl-mode-async"]),
            ]
        }
    }

    private static var apache: ServiceProgram {
        ServiceProgram(name: "apache", aliases: ["apache2", "httpd"], port: 443) { values in
            let lines = ["SSLCertificateFile \(values.certificate)", "SSLCertificateKeyFile \(values.key)"]
            return [
                Lines(
                    file: "the site's VirtualHost, without SSLCertificateChainFile",
                    lines: lines + (values.hasRSAKey ? ["SSLCipherSuite HIGH:!aNULL:!kRSA"] : []))
            ]
        }
    }

    private static var postfix: ServiceProgram {
        ServiceProgram(
            name: "postfix", aliases: ["postfix", "master"], port: 25, startTLS: .smtp, keepsVariables: false
        ) {
            values in
            let current = try? Subprocess.capture(
                ["/usr/sbin/postconf", "-h", "import_environment"], environment: .basic)
            let kept = current?.failure == nil ? current?.output.shellWords ?? [] : []
            let lines = [
                "smtpd_tls_cert_file = \(values.certificate)", "smtpd_tls_key_file = \(values.key)",
                "smtpd_tls_chain_files =",
                "import_environment = " + (kept + values.variables).unique.joined(separator: " "),
            ]
            return [
                Lines(
                    file: "/etc/postfix/main.cf",
                    lines: lines + (values.hasRSAKey ? ["smtpd_tls_exclude_ciphers = kRSA"] : []))
            ]
        }
    }

    private static var dovecot: ServiceProgram {
        ServiceProgram(
            name: "dovecot", aliases: ["dovecot"], user: "dovenull", port: 993, startTLS: .imap, keepsVariables: false
        ) { values in
            // A login process reaches the KMS only outside its chroot.
            let logins = ["imap", "pop3", "submission", "managesieve"].map { $0 + "-login" }.filter { login in
                ["/usr/lib", "/usr/libexec"].contains { Subprocess.isProgram("\($0)/dovecot/\(login)") }
            }
            let lines = [
                "ssl_cert = <\(values.certificate)", "ssl_key = <\(values.key)",
                "import_environment = $import_environment " + values.variables.joined(separator: " "),
            ]
            return [
                Lines(
                    file: "/etc/dovecot/conf.d/10-ssl.conf",
                    lines: lines + logins.flatMap { ["service \($0) {", "  chroot =", "}"] })
            ]
        }
    }

    private static var postgresql: ServiceProgram {
        ServiceProgram(
            name: "postgresql", aliases: ["postgresql", "postgres"], user: "postgres", port: 5_432, startTLS: .postgres,
            keepsVariables: false
        ) { values in
            let versions = (try? GivenFile.names(inFolder: "/etc/postgresql")) ?? []
            let folder = "/etc/postgresql/\(versions.count == 1 ? versions.joined() : "VERSION")/main"
            return [
                Lines(
                    file: folder + "/postgresql.conf",
                    lines: ["ssl = on", "ssl_cert_file = '\(values.certificate)'", "ssl_key_file = '\(values.key)'"]),
                Lines(
                    file: folder + "/environment", lines: values.variables.map { $0.replacing("=", with: " = '") + "'" }
                ),
            ]
        }
    }

    private static var mosquitto: ServiceProgram {
        ServiceProgram(name: "mosquitto", aliases: ["mosquitto"], user: "mosquitto", port: 8_883) { values in
            let lines = ["certfile \(values.certificate)", "keyfile \(values.key)"]
            return [
                Lines(
                    file: "Mosquitto's configuration, below the TLS listener",
                    lines: lines + (values.hasRSAKey ? ["ciphers HIGH:!aNULL:!kRSA"] : []))
            ]
        }
    }
}

extension String {
    fileprivate var realPathOrEmpty: String { isEmpty ? "" : realPath }
}
