// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSServing
import KMSSupport

/// What kmsctl knows about a program, as Debian packages it.
package struct ServiceProgram {
    package let name: String
    /// Its unit, its processes and its folder in /etc have one of these names.
    package let aliases: [String]
    /// Who loads the key.
    package var user: String = "root"
    /// Its usual port, and the protocols of its ports that begin in plain text.
    package let port: UInt16
    package var startTLS: [StartTLS] = []
    /// Whether its processes get the variables of its unit.
    var keepsVariables: Bool = true
    /// Whether the process that listens also makes the handshakes.
    var listensWithTLS: Bool = true
    var reloadsEveryListener: Bool = true
    /// Whether an address can have several sites with key references.
    var selectsByName: Bool = true
    /// The patterns of its main configuration files.
    let files: [String]
    /// The changes to its configuration.
    let edits: (EditPlan) -> [ConfigurationEdit]

    package static var all: [ServiceProgram] { [haproxy, apache, postfix, dovecot, postgresql, mosquitto] }

    package static func named(_ name: String) -> ServiceProgram? {
        all.first { $0.name == name || $0.aliases.contains(name) }
    }

    /// The program whose configuration has this file.
    package static func owning(_ file: String, below root: String) -> ServiceProgram? {
        guard file.fileName != FileUsers.alteredSettings else { return postgresql }
        let prefix = root.isEmpty ? "" : root.realPath
        return all.first {
            $0.aliases.contains { file.hasPrefix("\(prefix)/etc/\($0)/") || file.hasPrefix("\(prefix)/etc/\($0)-") }
        }
    }

    package static func isAnyInstalled(below root: String) -> Bool {
        all.flatMap(\.aliases).contains { PrivateFile.exists("\(root)/etc/\($0)") }
    }

    /// The key files that the programs name, or have named before their move. They can be anywhere.
    package static func keyFiles(below root: String) -> [String] {
        let folder = ModuleSettings.serviceFolder(below: root)
        let named = NamedFiles(roots: all.flatMap(\.files).flatMap { Path.matching(root + $0) }, services: folder)
        let services = Path.matching(folder + "/*/*.json").compactMap { try? Service.read($0, below: folder).get() }
        return named.contents.values.filter { !$0.keys.isEmpty }.map(\.realPath)
            + services.flatMap { $0.formerKeyFiles ?? [] }
    }

    private static var haproxy: ServiceProgram {
        ServiceProgram(
            name: "haproxy", aliases: ["haproxy"], port: 443, files: ["/etc/haproxy/haproxy.cfg"], edits: \.haproxy)
    }

    private static var apache: ServiceProgram {
        ServiceProgram(
            name: "apache", aliases: ["apache2", "httpd"], port: 443,
            files: ["/etc/apache2/apache2.conf", "/etc/httpd/conf/httpd.conf"], edits: \.apache)
    }

    private static var postfix: ServiceProgram {
        ServiceProgram(
            name: "postfix", aliases: ["postfix", "master"], port: 25, startTLS: [.smtp], keepsVariables: false,
            listensWithTLS: false, selectsByName: false, files: ["/etc/postfix*/main.cf", "/etc/postfix*/master.cf"],
            edits: \.postfix)
    }

    private static var dovecot: ServiceProgram {
        ServiceProgram(
            name: "dovecot", aliases: ["dovecot"], user: "dovenull", port: 993,
            startTLS: [.imap, .pop3, .smtp, .sieve],
            keepsVariables: false, listensWithTLS: false, files: ["/etc/dovecot/dovecot.conf"], edits: \.dovecot)
    }

    private static var postgresql: ServiceProgram {
        ServiceProgram(
            name: "postgresql", aliases: ["postgresql", "postgres"], user: "postgres", port: 5_432,
            startTLS: [.postgres],
            keepsVariables: false, selectsByName: false, files: ["/etc/postgresql/*/*/postgresql.conf"],
            edits: \.postgresql)
    }

    /// A reload does not reach its WebSocket listeners.
    private static var mosquitto: ServiceProgram {
        ServiceProgram(
            name: "mosquitto", aliases: ["mosquitto"], user: "mosquitto", port: 8_883, reloadsEveryListener: false,
            selectsByName: false, files: ["/etc/mosquitto/mosquitto.conf"], edits: \.mosquitto)
    }
}
