// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSNginx
import KMSServices
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// One run of `kmsctl nginx delete-key-files`.
package final class KeyFileDeletion: SiteChange {
    /// The reasons for keeping a file that the operator has set aside.
    package struct Overrides {
        let used: Bool
        let changed: Bool
        let noBackup: Bool

        package init(used: Bool, changed: Bool, noBackup: Bool) {
            self.used = used
            self.changed = changed
            self.noBackup = noBackup
        }
    }

    private struct Item {
        let file: AdoptedKeyFile
        let key: String
        /// Why the file is kept.
        var obstacles: [String] = []
        /// The obstacles that an option overrides.
        var warnings: [String] = []

        mutating func add(_ reason: String, remedy: String, isOverridden: Bool) {
            if isOverridden { warnings.append(reason) } else { obstacles.append("\(reason) \(remedy)") }
        }
    }

    package private(set) var report: SiteReport = SiteReport()
    package var isEmpty: Bool { items.allSatisfy { !$0.obstacles.isEmpty } }
    private let nginx: LocalNginx
    private let overrides: Overrides
    private var items: [Item] = []
    /// What could not be checked.
    private var caveats: [String] = []
    /// A sentence for each other file with one of the keys.
    private var copies: [String] = []
    /// The keys that are still those of the files, and that no renewer will replace.
    private var unreplacedKeys: [String] = []

    /// - Parameter session: opens the session of a slot.
    package init(
        _ nginx: LocalNginx, sites names: [String], _ overrides: Overrides, session: (_ slot: String) -> SharedSession
    ) throws {
        self.nginx = nginx
        self.overrides = overrides
        let sites: [SiteList.Entry] = try SiteList(nginx).sites(named: names, of: nginx)
        try plan(sites, session)
        copies = KeyCopies.find(of: sites, nginx).map {
            "\($0) has one of these private keys too. Delete it once no program needs it."
        }
        defer { report.notes += copies }
        report.sites = items.map { entry($0, state: .planned) }
        report.notes =
            isEmpty
            ? [items.isEmpty ? "There is no key file to delete." : "No key file is deleted."]
            : caveats + [
                "Afterwards `adopt --undo` no longer works, and neither does any other program that reads these files."
            ]
        let unrecorded = try Inventory(nginx).sites.filter { site in
            if case .unrecorded = site.origin { return true }
            // After the loss of sites.json, an adopted site looks like a joined one.
            return sites.isEmpty && site.isManaged
        }
        let unknown =
            sites.filter { !$0.hadEngineKey && !$0.edits.contains { $0.digest != nil } }.map(\.name)
            + unrecorded.map(\.name)
        guard !unknown.isEmpty else { return }
        if isEmpty { report.notes = [] }
        report.notes.append(
            "sites.json names no key file for \(Output.firstFew(unknown)). If one exists, delete it yourself.")
    }

    private func plan(_ sites: [SiteList.Entry], _ session: (_ slot: String) -> SharedSession) throws {
        var seen: Set<String> = []
        let candidates: [(site: SiteList.Entry, files: [AdoptedKeyFile])] = sites.reversed().map { site in
            (site, site.edits.reversed().compactMap(AdoptedKeyFile.init).filter { seen.insert($0.source).inserted })
        }.filter { !$0.files.isEmpty }
        let paths: [String] = candidates.flatMap { [nginx.file($0.site.keyFile)] + $0.files.flatMap(\.paths) }
        let users = FileUsers(nginx, of: paths)
        if !users.gaps.isEmpty {
            caveats.append("The search for other users of the files could not cover \(Output.firstFew(users.gaps)).")
        }
        let lagging = try laggingServices(of: candidates.map(\.site.name))
        var slots: [String: (session: SharedSession, backup: LastBackup?)] = [:]
        try Progress.each(candidates, "testing keys") { site, files in
            let slot = try slots[site.slot] ?? connect(session(site.slot))
            slots[site.slot] = slot
            let key: Sobject = try checkedKey(of: site, users, slot.session.get())
            if !site.isRenewedByGroup, try key.publicKeyInfo?.sha256 == site.publicKey {
                unreplacedKeys.append(site.key)
            }
            for file in files {
                var item: Item = Item(file: file, key: site.key)
                try checkContent(&item)
                for (stem, cause) in lagging where [nil, site.name].contains(stem) {
                    item.add(cause.message, remedy: cause.remedy ?? "", isOverridden: overrides.used)
                }
                if case let found = users.users(of: file.target), !found.isEmpty {
                    item.add(
                        "\(FileUsers.clause(found)) it.",
                        remedy: "See `kmsctl help service add`. If the file is not used, add --allow-used.",
                        isOverridden: overrides.used)
                }
                if let (reason, remedy) = Self.missingBackup(of: key, named: site.key, slot.backup) {
                    item.add(reason, remedy: remedy, isOverridden: overrides.noBackup)
                }
                items.append(item)
            }
        }
    }

    /// Why a program may still need the key file of a site. Each listener gets a handshake now.
    ///
    /// - Returns: no site for a service whose record cannot be read.
    private func laggingServices(of sites: [String]) throws -> [(site: String?, cause: CommandFailure)] {
        var access = ProgramAccess()
        access.searchesAgain = true
        let machine = Machine(with: .readable(nginx), try MachineSettings(nil), programs: access)
        let scope = Survey.Scope(servers: { $0.label != nil }) { $0.filter { sites.contains($0.service?.stem ?? "") } }
        let survey = try Survey(machine, of: scope, .signature)
        return survey.unreadable.map {
            (nil, CommandFailure(.refused, $0.cause.message + ".", remedy: $0.cause.remedy))
        }
            + survey.statuses.compactMap { status in
                guard let service = status.site.service, !status.laggingAddresses.isEmpty else { return nil }
                let cause =
                    "\(service.program) has not moved to the KMS at \(Output.firstFew(status.laggingAddresses))."
                return (service.stem, CommandFailure(.refused, cause, remedy: "See `kmsctl service list`."))
            }
    }

    private func connect(_ session: SharedSession) throws -> (session: SharedSession, backup: LastBackup?) {
        (session, try session.get().lastBackup())
    }

    /// Why no tested backup is known to have a key.
    private static func missingBackup(of key: Sobject, named name: String, _ backup: LastBackup?) -> (
        reason: String, remedy: String
    )? {
        guard let backup else {
            return (
                "kmsctl cannot see whether the KMS has a backup.", "If it has one with this key, add --allow-no-backup."
            )
        }
        let dated = (id: key.kid ?? "", name: name, createdAt: key.createdAt?.seconds ?? .max)
        guard let doubt = BackupRules(backup, at: Timestamp.now.seconds).doubt(about: dated) else { return nil }
        return (
            "It may be the only copy that survives the KMS's machine (\(doubt.text)).",
            "\(doubt.remedy ?? "") Or add --allow-no-backup."
        )
    }

    /// The file must not be the last working copy.
    private func checkedKey(of site: SiteList.Entry, _ users: FileUsers, _ kms: any KeyManager) throws -> Sobject {
        guard !site.isPending else {
            throw CommandFailure(
                .refused, "the adoption of \(site.name) was interrupted", remedy: "Run `kmsctl nginx adopt` again.")
        }
        let newest = try kms.signingKey(site.key)
        let file = nginx.file(site.keyFile)
        var key = newest
        if !users.users(of: file).isEmpty, case .reference(let uri, _) = try KeyFileKind(path: file),
            ReferenceURI(uri).publicKey != newest.pubKey.map(Array.init)
        {
            // After a rotation, the old version serves until the new one has a certificate.
            let chain = site.hasCombinedFile ? try? CertificateChain(file: file) : nil
            guard let served = try chain.flatMap({ try kms.version(ofKey: site.key, for: $0) }), served.canSign else {
                throw CommandFailure(
                    .refused, "\(site.keyFile) does not refer to the current key \"\(site.key)\"",
                    remedy: "Finish the key's rotation first.")
            }
            key = served
        }
        try kms.testSignature(with: key)
        return key
    }

    private func checkContent(_ item: inout Item) throws {
        if try item.file.hasChanged() {
            item.add(
                "It has changed since the adoption.", remedy: "If nothing needs its content, add --allow-changed.",
                isOverridden: overrides.changed)
        } else if let path = item.file.location,
            try KeyFileInput.read(path, what: "the key", remedy: "").privateKeys.count > 1
        {
            item.obstacles.append("It has another key too. If nothing needs that key, delete the file yourself.")
        }
    }

    private func entry(_ item: Item, state: SiteReport.Entry.State) -> SiteReport.Entry {
        guard item.obstacles.isEmpty else {
            let leftovers: [String] = item.file.leftovers.map { "An interrupted run has left \($0)." }
            return .init(site: item.file.source, state: .skipped, key: item.key, details: item.obstacles + leftovers)
        }
        let isLink: Bool = item.file.paths.count > 1
        let action: String = isLink ? "Delete this link, and \(item.file.target)." : "Delete this file."
        let details: [String] = state == .planned ? [action] + item.warnings : []
        return .init(site: item.file.source, state: state, key: item.key, details: details)
    }

    private var nextStep: String {
        guard !unreplacedKeys.isEmpty else { return "Next, run `kmsctl status\(nginx.option)`." }
        return
            "Next, replace the imported keys (\(Output.firstFew(unreplacedKeys.unique))). `kmsctl help site rotate` shows how."
    }

    package func apply() throws {
        // The question may have waited for a long time.
        for index in items.indices where items[index].obstacles.isEmpty { try checkContent(&items[index]) }
        let kept: [String] = items.filter { !$0.obstacles.isEmpty }.flatMap(\.file.paths)
        try FileTransaction.putBack(kept)
        // Several links can lead to one file.
        let needed: Set<String> = Set(kept)
        for index in items.indices where items[index].obstacles.isEmpty && needed.contains(items[index].file.target) {
            items[index].obstacles.append("It is kept under another name too.")
            try FileTransaction.putBack(items[index].file.paths)
        }
        try Transaction.remove(items.filter(\.obstacles.isEmpty).flatMap(\.file.paths), from: nginx)
        let wasPlanned: Bool = report.sites.contains { $0.state == .planned }
        report.sites = items.map { entry($0, state: .deleted) }
        guard wasPlanned else { return }
        report.notes =
            isEmpty
            ? ["No key file was deleted."]
            : caveats + copies + [
                "Disk backups can have copies. A copy can impersonate the site until the last certificate for that key has expired or is revoked.",
                nextStep,
            ]
    }
}
