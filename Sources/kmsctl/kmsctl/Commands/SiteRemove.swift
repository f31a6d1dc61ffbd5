// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSBackend
import KMSChains
import KMSFleet
import KMSServing
import KMSSites
import KMSSupport

struct SiteRemove: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "remove", abstract: "Delete a site's keys and certificates from the KMS.",
            discussion:
                "Remove its server block first. With kmsd, you can restore the objects for seven days. OpenBao keeps them until `kmsctl key delete --now`. With Vault and Fortanix DSM, the deletion is final. Without a login, a server that renews by itself deletes only its own files, and says how to delete the key."
        )
    }

    @OptionGroup var options: ConnectionOptions
    @OptionGroup var subject: SiteArgument
    @Flag(help: "Remove the site although web servers or other programs use it, or might.")
    var force: Bool = false
    @Flag(help: "Succeed if there is no such site.")
    var ifExists: Bool = false
    @OptionGroup var deletion: DeletionOptions
    @OptionGroup var nginx: NginxOption

    private struct Result: Encodable {
        let name: String
        var key: String?
        var names: [String] = []
        var objects: [String] = []
        var recoverable: Bool?
    }

    private var name: String { subject.name }

    func run() throws {
        let own = try SelfRenewal(of: name, nginxConf: nginx.nginxConf, options)
        guard let own, !own.sites.isEmpty, try !own.canRemoveStoredSite() else {
            do {
                try FleetAccess.changing(remove)
            } catch let failure as CommandFailure where failure.code == .notFound && own?.isUnused == true {
                Output.note("the KMS no longer has the site, so only this server's files are deleted")
            }
            if !force || own?.isUnused == true { try own?.forget() }
            return
        }
        var change = try SiteChangeOptions.parse(deletion.yes ? ["--yes"] : [])
        change.nginx = nginx
        try change.run(asJSON: options.json) {
            try SiteRelease($0, sites: [name], for: .removal, reportingWith: options)
                .refusingHazards(without: change.isUnattended && !force ? "--force" : nil)
        }
    }

    private func remove() throws {
        let fleet: FleetAccess = try subject.fleet(for: .stop, options, state: nil)
        let found = try fleet.sites(named: name)
        if let first = found.first, found.allSatisfy({ $0.match(name) == .furtherName }) {
            throw furtherName(of: first, fleet)
        }
        let site = try fleet.findSite(named: name)
        guard !fleet.actsAsRenewer else { throw CommandFailure.notLoggedIn("only an administrator can remove a site") }
        let kms: any KeyManager = try fleet.kms()
        let damaged: String? = fleet.contents.damaged.first { $0.key == name }?.key
        guard let key = try site?.key ?? damaged ?? keyOfLeftoverChain(kms) else {
            guard ifExists else {
                throw CommandFailure(.notFound, "there is no site \"\(name)\"", remedy: "See `kmsctl site list`.")
            }
            return try Output.show(Result(name: name), changed: false, asJSON: options.json) {
                Output.printable("There is no site \(name); nothing was changed.")
            }
        }
        let hosts = site?.chain.siteNames ?? [name]
        let title = hosts.joined(separator: ", ")
        if let site { fleet.syncThisMachine(for: site) }
        let recovery: KeyRecovery = try kms.recovery(ofKey: key)
        try checkUnused(key, title: title, needsProof: recovery != .scheduledDeletion, kms)
        let hazards = FileUsers.warnings(aboutSitesOf: [key])
        if deletion.yes, !force, !hazards.isEmpty { throw CommandFailure(hazards: hazards, acceptedBy: "--force") }
        hazards.forEach(Output.note)
        let (change, when, outcome): (KeyChange, String, String) =
            switch recovery {
            case .scheduledDeletion:
                (
                    .scheduleDeletion(seconds: ScheduledDeletion.defaultDelay), ", and erase it in 7 days",
                    "kmsd erases them in 7 days. Until then, this undoes it:"
                )
            case .softDeletion:
                (
                    .softDelete, "",
                    "OpenBao keeps them until `kmsctl key delete --now \(key.shellWord)`. This undoes it:"
                )
            case .byProvider, .impossible: (.delete, " for ever", "The deletion is final.")
            }
        let isRecoverable: Bool = change != .delete
        // The chain is last, so that a repeat finds an interrupted removal.
        let names: [String] = [key, kms.certificateName(ofKey: key) ?? key].unique
        let present: [String] = try names.filter { try kms.existing($0) != nil }
        let plans: [KeyChangePlan] = try kms.plans(for: change, keys: present, allVersions: true)
        let objects = present.map { "\"\($0)\"" }.joined(separator: " and ") + ", with all versions"
        try deletion.confirm(
            [Deletion(kind: "the site", id: objects, name: title, path: "", idKey: "")],
            when: when, options)
        var result = Result(name: name, key: key, names: hosts, recoverable: isRecoverable)
        for plan in plans {
            let done: KeyChangeResult = try fleet.kms().apply(change, following: plan)
            if let failure = done.failed.first?.failure { throw failure }
            result.objects += done.changed.map(\.target.id)
        }
        if let file = try kms.chainFolder?.file(ofKey: key) { _ = try PrivateFile.remove(file) }
        if let site { fleet.syncThisMachine(for: site) }
        for twin in site.map(fleet.twins) ?? [] {
            Output.note(
                "\(twin.title) still has the key \"\(twin.key)\". To delete that too, run `kmsctl site remove \(twin.key.shellWord)`"
            )
        }
        try Output.show(result, changed: true, asJSON: options.json) {
            let undo: [String] = names.map { "  kmsctl key restore \($0.shellWord) --all-versions" }
            let rest: [String] = [outcome] + (isRecoverable ? undo : [])
            return (["Removed the keys and certificates of \(title): \(objects). No certificate was revoked."] + rest)
                .printableText
        }
    }

    private func furtherName(of site: StoredSite, _ fleet: FleetAccess) -> CommandFailure {
        CommandFailure(
            .refused, "\(name) is only one name of the site \(site.mainName); nothing was deleted",
            remedy: site.advice(toDrop: name, fleet.renewedBy(site))
                + " To delete the site with all its names, run `kmsctl site remove \(site.key.shellWord)`.")
    }

    /// The key of a removal that was interrupted before it reached the chain.
    private func keyOfLeftoverChain(_ kms: any KeyManager) throws -> String? {
        try [name, HostName.keyName(for: name)].first { key in
            try kms.existing(key) == nil && kms.chain(ofKey: key)?.notes.site != nil
        }
    }

    private func checkUnused(_ name: String, title: String, needsProof: Bool, _ kms: any KeyManager) throws {
        guard let key = try kms.existing(name) else { return }
        let use = try kms.use(of: key, allVersions: true)
        if !force { try use.permit(.deletion, of: title, needsProof: needsProof) }
        switch use {
        case .unused: break
        case .used(let users): Output.note("handshakes for \(title) will fail on \(Output.firstFew(users))")
        case .unknown(let cause): Output.note("servers may still use \(title): \(cause)")
        case .neverReported:
            Output.note("this KMS does not know which servers use the site; their handshakes would fail")
        }
    }
}
