// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import Glibc
import KMSAdmin
import KMSChains
import KMSNginx
import KMSSupport
import OpenSSLCrypto

/// One run of `kmsctl nginx delete-key-files`.
package final class KeyFileDeletion: SiteChange {
    package private(set) var report: SiteReport = SiteReport()
    package var isEmpty: Bool { files.isEmpty }
    private var files: [String] = []

    package init(_ nginx: LocalNginx, sites names: [String], _ connection: ConnectionOptions) throws {
        let users = FileUsers(nginx.configuration)
        var sessions: [String: SharedSession] = [:]
        var seen: Set<String> = []
        let sites = try SiteList(nginx).sites(named: names)
        try Progress.each(sites.reversed(), "testing keys") { site in
            let edits = site.edits.reversed().filter {
                $0.digest != nil && PrivateFile.exists($0.source) && seen.insert($0.source).inserted
            }
            guard !edits.isEmpty else { return }
            let session = sessions[site.slot] ?? SharedSession(slot: site.slot, connection)
            sessions[site.slot] = session
            try Self.checkKey(of: site, in: nginx, users, session.get())
            for edit in edits {
                let obstacle = try users.user(of: edit.source).map { "\($0) uses it." } ?? Self.obstacle(edit)
                report.sites.append(
                    .init(
                        site: edit.source, state: obstacle == nil ? .planned : .skipped, key: site.key,
                        details: [obstacle ?? "Delete this file."]))
                if obstacle == nil { files.append(edit.source) }
            }
        }
        report.notes = [
            isEmpty
                ? "There is no key file to delete."
                : "Afterwards `adopt --undo` no longer works, and neither does any other program that reads these files."
        ]
        let unrecorded = try Inventory(nginx).sites.filter { if case .unrecorded = $0.origin { true } else { false } }
        let unknown = sites.filter { !$0.edits.contains { $0.digest != nil } }.map(\.name) + unrecorded.map(\.name)
        guard !unknown.isEmpty else { return }
        if isEmpty { report.notes = [] }
        report.notes.append(
            "sites.json names no key file for \(Output.firstFew(unknown)). If one exists, delete it yourself.")
    }

    /// The file must not be the last working copy.
    private static func checkKey(
        of site: SiteList.Entry, in nginx: LocalNginx, _ users: FileUsers, _ kms: any KeyManager
    ) throws {
        guard !site.isPending else {
            throw CommandFailure(
                .refused, "the adoption of \(site.name) was interrupted", remedy: "Run `kmsctl nginx adopt` again.")
        }
        let key = try kms.signingKey(site.key)
        let file = "\(nginx.directory)/\(site.keyFile)"
        if users.user(of: file) != nil, case .reference(let uri, _) = try KeyFileKind(path: file),
            ReferenceURI(uri).publicKey != key.pubKey.map(Array.init)
        {
            throw CommandFailure(
                .refused, "\(site.keyFile) does not refer to the current key \"\(site.key)\"",
                remedy: "Finish the key's rotation first.")
        }
        try kms.testSignature(with: key)
    }

    private static func obstacle(_ edit: SiteList.Edit) throws -> String? {
        guard try SiteFiles.digest(ofKeyFile: edit.source) == edit.digest else {
            return "It has changed since the adoption."
        }
        return try KeyFileInput.read(edit.source, what: "the key", remedy: "").privateKeys.count > 1
            ? "It has another key too." : nil
    }

    package func apply() throws {
        guard !isEmpty else { return }
        for path in files.flatMap({ [$0.realPath, $0] }) where unlink(path) != 0 && errno != ENOENT {
            throw PrivateFile.failure(path)
        }
        report.sites = report.sites.map {
            $0.state == .planned ? .init(site: $0.site, state: .deleted, key: $0.key) : $0
        }
        report.notes = [
            "Backups and ACME clients can have copies, as in certbot's directories keys and archive. Only a new key makes them worthless."
        ]
    }
}
