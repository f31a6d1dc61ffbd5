// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import Glibc
import KMSAdmin
import KMSNginx
import KMSSupport

/// A program other than NGINX that serves one site. This is its record.
package struct Service: Codable {
    private(set) var format: Int = 1
    package let program: String
    /// The name of its files. For an adopted site, it is that of the entry.
    var stem: String = ""
    var key: String = ""
    var slot: String?
    /// The site's server name.
    package let host: String
    /// Where the site's chain is, if neither in the KMS nor with an adopted site.
    var chainFile: String?
    /// The NGINX whose sync covers it; nil for the default one, or for none.
    var nginxConfiguration: String?
    /// Who loads the key.
    let user: String
    package let probe: TLSProbe
    let reloadCommand: String
    let unit: String?
    /// Further paths of its file, which the operator has chosen.
    var certificateLink: String?
    var keyLink: String?

    /// True until the program has been seen to serve its file.
    package internal(set) var isPending: Bool = true
    /// The fingerprint of the certificate that it served before.
    var formerCertificate: String?
    /// Whether a file under /etc named its files when it moved.
    var wasNamed: Bool?
    /// The run of its unit that lacks the current variables or settings.
    var outdatedRun: String?

    /// The folder of all services, which is beside the module's settings.
    var root: String = ""

    private enum CodingKeys: String, CodingKey {
        case format, program, stem, key, slot, host, chainFile, nginxConfiguration, user, probe, reloadCommand, unit
        case certificateLink, keyLink, isPending, formerCertificate, wasNamed, outdatedRun
    }

    package var name: String { "\(program)@\(stem)" }
    /// The program's folder. Its sites share the settings in it.
    var folder: String { "\(root)/\(program)" }
    var recordFile: String { "\(folder)/\(stem).json" }
    /// The key reference and the chain. One rename replaces both.
    var file: String { "\(folder)/\(stem).pem" }
    package var certificatePath: String { certificateLink ?? file }
    /// A link, because Postfix finds no key in a file that it also has as the certificate.
    package var keyPath: String { keyLink ?? "\(folder)/\(stem).key" }
    var links: [String] { [certificatePath, keyPath].filter { $0 != file }.unique }
    var server: WebServer { WebServer(reload: reloadCommand, probe: probe) }

    /// The command that prints the lines for the program's configuration again.
    var command: String {
        "kmsctl service add \(program) --site \(host.shellWord)"
            + (nginxConfiguration.map { " --nginx-conf " + $0.shellWord } ?? "")
    }

    /// Identifies the present run of its unit, and of that unit's instances. Nil if that is unknown.
    var currentRun: String? {
        guard let unit, Systemd.isRunning else { return nil }
        return try? Systemd.systemctl("show", "--value", "--property=InvocationID", "--", unit, unit + "@*")
            .split(separator: "\n").sorted().joined(separator: " ")
    }

    var needsRestart: Bool { outdatedRun != nil && outdatedRun == currentRun }

    // MARK: Records

    static func folder(_ nginx: LocalNginx) -> String {
        nginx.searchRoot + Path.parent(of: ModuleSettings.path) + "/services"
    }

    /// The services that this NGINX's sync covers.
    static func read(for nginx: LocalNginx) -> [Result<Service, CommandFailure>] {
        let root = folder(nginx)
        guard PrivateFile.exists(root) else { return [] }
        let own = nginx.isDefault ? nil : nginx.path.realPath
        let files = Result {
            try GivenFile.names(inFolder: root).sorted().filter { ServiceProgram.isValid(name: $0) }.flatMap {
                program in
                try GivenFile.names(inFolder: "\(root)/\(program)").sorted()
                    // A certificate without its record must not be forgotten.
                    .map { $0.hasSuffix(".pem") ? $0.dropLast("pem".count) + "json" : $0 }.unique
                    .filter { $0.hasSuffix(".json") }.map { "\(root)/\(program)/\($0)" }
            }
        }
        guard case .success(let files) = files else {
            return [
                .failure(
                    CommandFailure(.input, "cannot read the folders in \(root)", remedy: "Move other files out of it."))
            ]
        }
        return files.map { read($0, below: root) }.filter {
            ((try? $0.get()).map { $0.nginxConfiguration == own }) ?? true
        }
    }

    private static func read(_ file: String, below root: String) -> Result<Service, CommandFailure> {
        var service = try? JSONDecoder().decode(Self.self, from: Data(GivenFile(path: file).bytes))
        service?.root = root
        guard let service, service.format == 1, service.recordFile == file else {
            return .failure(
                CommandFailure(
                    .input,
                    "\(file) is missing, damaged, or from a newer kmsctl, so that service is not kept current",
                    remedy: "As root, restore the file, or delete it and repeat `kmsctl service add`."))
        }
        return .success(service)
    }

    func save(in transaction: Transaction) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        for path in [Path.parent(of: root), root, folder] { try transaction.makeDirectory(path) }
        try transaction.write(Array(encoder.encode(self)), to: recordFile, mode: 0o600)
    }
}

extension [Service] {
    /// Finds the configuration files that name their certificates or keys.
    func users(_ nginx: LocalNginx) -> FileUsers {
        FileUsers(nginx, of: map(\.file) + flatMap(\.links), ignoring: flatMap(\.links))
    }
}

extension Site {
    /// A service has the key and the store of the adopted site with its name, because those can change.
    init(_ service: Service, _ list: SiteList, _ nginx: LocalNginx) {
        let entry = list.sites.first { $0.name == service.stem }
        self.init(
            name: service.name, origin: .service(service, beside: entry), certificateFile: service.file,
            keyFile: service.file, hosts: [service.host], slot: service.slot, key: entry?.key ?? service.key,
            store: entry.flatMap { Site($0, nginx).store } ?? ChainStore(file: service.chainFile))
    }
}

extension LocalNginx {
    /// Like `ifReadable`, but a machine with only services has an absent NGINX.
    package static func ifServing() throws -> LocalNginx? {
        try ifReadable() ?? (geteuid() == 0 && !Service.read(for: .absent).isEmpty ? .absent : nil)
    }
}
