// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import Glibc
import KMSAdmin
import KMSServing
import KMSSupport

/// A program other than NGINX that serves one site, or has its client certificate. This is its record.
package struct Service: Codable {
    package private(set) var format: Int = 1
    package let program: String
    /// The name of its files. For an adopted site, it is that of the entry.
    package var stem: String = ""
    package var key: String = ""
    package var slot: String?
    /// The site's server name.
    package let host: String
    /// Where the site's chain is, if neither in the KMS nor with an adopted site.
    package var chainFile: String?
    /// The NGINX whose sync covers it; nil for the default one, or for none.
    package var nginxConfiguration: String?
    /// Who loads the key.
    package let user: String
    /// Nil for a client, which has no listener.
    package internal(set) var probe: TLSProbe?
    /// Each address and name at which it has been seen to serve the site. See `listeners`.
    var watched: [ServiceListener]?
    /// The addresses at which a search has looked for the site, and the fingerprint of the certificate at that time.
    var searched: [String]?
    var searchedCertificate: String?
    /// The addresses that the operator has excepted, because the program only forwards them.
    var excepted: [String]?
    package let reloadCommand: String
    package let unit: String?
    /// Further paths of its file, which the operator has chosen.
    var certificateLink: String?
    var keyLink: String?
    /// The files from which the program has read the site's key.
    var formerKeyFiles: [String]?

    /// True until the KMS has been seen to sign at each listener.
    package internal(set) var isPending: Bool = true

    /// Whether a file under /etc named its files when it moved.
    var wasNamed: Bool?
    /// The run that lacks the current variables or settings.
    var outdatedRun: String?

    /// The folder of all services, which is beside the module's settings.
    var root: String = ""

    private enum CodingKeys: String, CodingKey {
        case format, program, stem, key, slot, host, chainFile, nginxConfiguration, user, probe, reloadCommand, unit
        case watched, searched, searchedCertificate, excepted
        case certificateLink, keyLink, formerKeyFiles, isPending, wasNamed, outdatedRun
    }

    package var name: String { "\(program)@\(stem)" }
    /// The program's folder. Its sites share the settings in it.
    package var folder: String { "\(root)/\(program)" }
    package var recordFile: String { "\(folder)/\(stem).json" }
    /// The key reference and the chain. One rename replaces both.
    package var file: String { "\(folder)/\(stem).pem" }
    package var certificatePath: String { certificateLink ?? file }
    /// A link, because Postfix finds no key in a file that it also has as the certificate.
    package var keyPath: String { keyLink ?? "\(folder)/\(stem).key" }
    package var links: [String] { [certificatePath, keyPath].filter { $0 != file }.unique }

    /// The first is `probe`. Release 0.6.0 has recorded only that, and no proof.
    package var listeners: [ServiceListener] { watched ?? [probe].compactMap(\.self).map(ServiceListener.init) }
    package var isClient: Bool { probe == nil }
    package var addresses: [String] { listeners.map(\.probe.address.text).unique }
    var known: ServiceProgram? { ServiceProgram.named(program) }
    var option: String { nginxConfiguration.map { " --nginx-conf " + $0.shellWord } ?? "" }
    var linesRemedy: String {
        isClient ? "Run `kmsctl doctor`." : "Set the lines that `\(command)` prints, and restart \(program)."
    }

    /// The command that prints the lines for the program's configuration again.
    package var command: String { "kmsctl service add \(program) --site \((isClient ? key : host).shellWord)\(option)" }

    /// Identifies the present run of its unit, and of that unit's instances. Nil if that is unknown.
    var currentRun: String? {
        guard let unit, !isClient, Systemd.isRunning else { return nil }
        return try? Systemd.systemctl("show", "--value", "--property=InvocationID", "--", unit, unit + "@*")
            .split(separator: "\n").sorted().joined(separator: " ")
    }

    // MARK: Records

    package static func read(_ file: String, below root: String) -> Result<Service, CommandFailure> {
        var service = try? JSONDecoder().decode(Self.self, from: Data(GivenFile(path: file).bytes))
        service?.root = root
        guard let service, service.format == 1, service.recordFile == file else {
            return .failure(
                CommandFailure(
                    .input,
                    "\(file) is missing, damaged, or from a newer kmsctl, so that service is not kept current",
                    remedy:
                        "As root, restore the file, or delete it and repeat `kmsctl service add`. If the service is gone, run `kmsctl service remove \(Path.parent(of: file).fileName.shellWord)`."
                ))
        }
        return .success(service)
    }

    package func save(in transaction: FileTransaction) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        for path in [Path.parent(of: root), root, folder] { try transaction.makeDirectory(path) }
        try transaction.write(Array(encoder.encode(self)), to: recordFile, mode: 0o600)
    }
}

/// One address and name at which a program serves a site.
package struct ServiceListener: Codable, Equatable {
    package let probe: TLSProbe
    /// Whether the KMS has been seen to sign a handshake there.
    package var hasMoved: Bool = false

    init(_ probe: TLSProbe) { self.probe = probe }
}

extension InstalledSite {
    /// Nil unless a program other than NGINX serves it.
    package var service: Service? { record as? Service }
}

extension ServerName {
    init(program: String) { self.init(program, label: program) }
}
