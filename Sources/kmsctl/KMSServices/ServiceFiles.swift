// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import Glibc
import KMSAdmin
import KMSClient
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// What a program needs besides its certificate: the provider, the module's settings, and a credential that it can read.
struct ServiceFiles {
    let service: Service

    private var opensslFile: String { service.folder + "/openssl.cnf" }
    var settingsFile: String { service.folder + "/kms-pkcs11.conf" }
    var variables: [String] { ["OPENSSL_CONF=" + opensslFile, "KMS_PKCS11_CONF=" + settingsFile] }

    /// Nil if the operator has to set the variables.
    var dropIn: String? {
        guard let unit = service.unit, ServiceProgram.named(service.program)?.keepsVariables != false else {
            return nil
        }
        return "/etc/systemd/system/\(unit).service.d/kms-pkcs11.conf"
    }

    private static var marker: String { "# Written by kmsctl, for `kmsctl service`. Each sync overwrites this file.\n" }

    static func isCredential(_ path: String) -> Bool { path.fileName.hasPrefix("api-key") }

    /// The shared files that are missing, or have other content.
    func outdated(among contents: [String: Secret]) -> [String] {
        contents.keys.filter { !Self.file($0, has: contents[$0]) }
    }

    /// Writes what the program's sites share, as far as it is missing or outdated.
    func writeShared(_ contents: [String: Secret]) throws {
        let group = try group()
        guard chmod(service.root, 0o755) == 0, chmod(service.folder, 0o755) == 0 else {
            throw PrivateFile.failure(service.folder)
        }
        try writeDropIn()
        for (path, content) in contents where !Self.file(path, has: content) {
            try Self.write(content, to: path, group: group)
        }
        for path in contents.keys { try Self.makeReadable(path, by: group) }
    }

    /// Prepares the site's file and its links.
    func writeOwn() throws {
        let group = try group()
        // A deployment keeps owner and mode. PostgreSQL refuses a key that every user can read.
        if !PrivateFile.exists(service.file) { try Self.write(Secret(""), to: service.file, group: group) }
        try Self.makeReadable(service.file, by: group)
        for link in service.links where Path.link(at: link) != service.file {
            guard symlink(service.file, link) == 0 else { throw PrivateFile.failure(link) }
        }
    }

    private static func makeReadable(_ path: String, by group: gid_t) throws {
        guard !isReadable(path, by: group) else { return }
        guard chown(path, geteuid(), group) == 0, chmod(path, 0o640) == 0 else { throw PrivateFile.failure(path) }
    }

    /// A path that the program's next start would miss, or could not read.
    func gap(besides shared: [String]) throws -> String? {
        let group = try group()
        if let folder = [service.root, service.folder].first(where: { Self.status(of: $0).st_mode & 0o001 == 0 }) {
            return folder
        }
        if let link = service.links.first(where: { Path.link(at: $0) != service.file }) { return link }
        if let dropIn, !PrivateFile.exists(dropIn) { return dropIn }
        return ([service.file] + shared).first { !Self.isReadable($0, by: group) }
    }

    private func group() throws -> gid_t {
        guard let group = getpwnam(service.user)?.pointee.pw_gid else {
            throw CommandFailure(
                .input, "the user \(service.user) does not exist",
                remedy: "Install \(service.program) again, or remove the service.")
        }
        return group
    }

    private func opensslConfiguration() throws -> String {
        guard let provider = OwnProvider.installedPath?.realPath else {
            throw CommandFailure(
                .input, "the OpenSSL provider, which reads key references, is not installed",
                remedy: Distribution.current.providerRemedy)
        }
        let system = OpenSSLConfiguration.systemPath.flatMap(Path.resolved).map { ".include \($0)\n" } ?? ""
        // The system's main section has one of these names. HAProxy allows no new thread after its start.
        return Self.marker + "openssl_conf = openssl_init\n" + system
            + ["openssl_init", "default_conf", "openssl_def"].map { "[\($0)]\nproviders = provider_sect\n" }.joined()
            + "[provider_sect]\ndefault = default_sect\nkms = kms_sect\n[default_sect]\nactivate = 1\n"
            + "[kms_sect]\nmodule = \(provider)\n\(service.program == "haproxy" ? "thread = early\n" : "")activate = 1\n"
    }

    private func writeDropIn() throws {
        guard let dropIn else { return }
        let text = Array((Self.marker + "[Service]\n" + variables.map { "Environment=\"\($0)\"\n" }.joined()).utf8)
        guard (try? GivenFile(path: dropIn).bytes) != text else { return }
        let transaction = FileTransaction()
        try transaction.makeDirectory(Path.parent(of: dropIn))
        try transaction.write(text, to: dropIn)
        try Systemd.systemctl("daemon-reload")
    }

    /// Whether the operator has a file where kmsctl would write the variables.
    var hasForeignDropIn: Bool {
        guard let dropIn, PrivateFile.exists(dropIn) else { return false }
        return (try? GivenFile(path: dropIn).bytes.starts(with: Self.marker.utf8)) != true
    }

    /// The provider's and the module's settings, by path. The module's are this machine's, with copies of the API keys.
    func contents() throws -> [String: Secret] {
        var text = try InputFile.read(ModuleSettings.path, what: "the module's settings").text().text
        var contents = [opensslFile: Secret(try opensslConfiguration())]
        for (number, slot) in try ModuleSettings.load().slots.enumerated() {
            guard let key = slot.apiKey, let file = slot.credentialFile else {
                continue
            }
            // After a move, the running program must keep the key of the endpoint that it still has.
            let copy = "\(service.folder)/api-key-\(number)-\(try Array(slot.endpoints.joined().utf8).sha256.prefix(8))"
            contents[copy] = key
            for quote in ["\"", "'"] { text = text.replacing(file + quote, with: copy + quote) }
        }
        contents[settingsFile] = Secret(Self.marker + text)
        return contents
    }

    private static func file(_ path: String, has content: Secret?) -> Bool {
        var file = try? GivenFile(path: path)
        return file?.takeContent() == content
    }

    /// All zeros if there is no such file.
    private static func status(of path: String) -> stat {
        var status = stat()
        stat(path, &status)
        return status
    }

    private static func isReadable(_ path: String, by group: gid_t) -> Bool {
        let status = status(of: path)
        return status.st_gid == group && status.st_mode & 0o777 == 0o640
    }

    private static func write(_ content: Secret, to path: String, group: gid_t) throws {
        guard var new = AtomicFile(path), fchown(new.descriptor, geteuid(), group) == 0,
            fchmod(new.descriptor, 0o640) == 0,
            content.withBytes({ writeAll($0, to: new.descriptor) }), new.commit()
        else { throw PrivateFile.failure(path) }
    }

    /// Deletes what is left of services without a record, and with the program's last site also its credential.
    static func deleteRemains(of certificateFiles: [String]) throws {
        for file in certificateFiles {
            if Path.link(at: file.replacingSuffix(with: "key")) == file { unlink(file.replacingSuffix(with: "key")) }
            for path in [file, FileTransaction.backup(of: file), file.replacingSuffix(with: "json")] {
                _ = try PrivateFile.remove(path)
            }
        }
        guard let folder = certificateFiles.first.map(Path.parent), PrivateFile.exists(folder),
            Programs.recordFiles(in: folder, synced: []) == []
        else { return }
        try FileManager.default.removeItem(atPath: folder)
        rmdir(Path.parent(of: folder))
    }

    /// Deletes the service's files, and with the program's last site also the shared ones.
    func delete() throws {
        for link in service.links where Path.link(at: link) == service.file { unlink(link) }
        for path in [service.file, FileTransaction.backup(of: service.file)] { _ = try PrivateFile.remove(path) }
        let records = try GivenFile.names(inFolder: service.folder).filter { $0.hasSuffix(".json") }
        guard records == [service.recordFile.fileName] else { return _ = try PrivateFile.remove(service.recordFile) }
        if let dropIn, !hasForeignDropIn, try PrivateFile.remove(dropIn) {
            rmdir(Path.parent(of: dropIn))
            try Systemd.systemctl("daemon-reload")
        }
        try FileManager.default.removeItem(atPath: service.folder)
        rmdir(service.root)
    }
}
