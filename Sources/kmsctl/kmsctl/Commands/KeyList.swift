import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSClient
import KMSModel

struct KeyList: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(commandName: "list", abstract: "List keys and certificates.")
    }

    @OptionGroup var options: ConnectionOptions
    @Option(help: "Show only objects in this group (name or ID).")
    var group: String?
    @Flag(help: "Show each version and certificate in its own row, with its IDs. --json always does.")
    var all: Bool = false
    @Flag(help: "Show the deleted objects that `kmsctl key restore` can bring back (kmsd only).")
    var deleted: Bool = false

    func run() throws {
        let target = try options.target(for: group == nil ? .keys(.read) : .administration)
        if !target.slot.hasFortanixAPI {
            guard !deleted else {
                throw CommandFailure(
                    .refused, "only kmsd supports key list --deleted",
                    remedy: "Omit it. OpenBao lists a deleted key as disabled.")
            }
            let other = try OtherKMS(target, options)
            defer { other.close() }
            let views = Self.views(try other.objects(), other)
            let remedy = other.slot.keys.isEmpty ? other.slot.remedies.noKey : other.slot.remedies.namedKey
            return try Output.show(views, asJSON: options.json) {
                views.isEmpty ? "There is no key\(other.slot.inKeyLocation). \(remedy)" : text(views)
            }
        }
        let client = try AdminClient.connect(to: target, options)
        defer { client.close() }
        let filter = try group.map { [("group_id", try client.groupID($0))] } ?? []
        if deleted { return try listDeleted(where: filter, client) }
        let keys = try client.all(Sobject.self, where: filter)
        let views = Self.views(keys.sorted { ($0.name ?? "") < ($1.name ?? "") }, client)
        try Output.show(views, asJSON: options.json) { text(views) }
        for clash in Self.clashes(views) { Output.note(clash) }
    }

    private func listDeleted(where filter: [(String, String)], _ client: AdminClient) throws {
        try client.requireKmsd(for: "key list --deleted", remedy: "Omit --deleted.")
        let views: [KeyView] = try client.deletedObjects(where: filter).map(client.view)
            .sorted { ($0.name ?? "", $0.deletion_date ?? "") < ($1.name ?? "", $1.deletion_date ?? "") }
        try Output.show(views, asJSON: options.json) {
            var table = Table(["NAME", "TYPE", "SIZE", "KID", "GROUP", "DELETED", "RESTORABLE UNTIL"])
            for view in views {
                table.add([
                    view.name, view.kindName, view.sizeName, view.kid, view.group ?? view.group_id,
                    view.deleted == true ? "object" : "key material", view.deletion_date,
                ])
            }
            return table.text(empty: "There is no deleted object.")
        }
    }

    /// Adds to each key the expiry of its certificate.
    private static func views(_ objects: [Sobject], _ kms: any KeyManager) -> [KeyView] {
        let expiries = kms.certificateExpiries(among: objects)
        return kms.withoutRenewerRecords(objects).map { object in
            var view = kms.view(object)
            guard object.objType != .certificate, !expiries.isEmpty, let publicKey = object.pubKey else { return view }
            let expiry = try? expiries[Array(publicKey).sha256]
            view.certificate_not_after = expiry.map { Timestamp(seconds: $0).rfc3339 }
            return view
        }
    }

    private func text(_ views: [KeyView]) -> String {
        all || views.isEmpty ? wholeTable(views) : FoldedKeyTable(views).text
    }

    private func wholeTable(_ views: [KeyView]) -> String {
        // Only objects that PKCS#11 programs made have labels of their own, and then they matter.
        let hasLabels = views.contains { $0.label != $0.name }
        var table = Table(
            ["NAME", "TYPE", "SIZE", "STATE", "ID (PKCS#11)", "KID", "GROUP", "EXPIRES"] + (hasLabels ? ["LABEL"] : [])
                + ["LAST USED", "CERT EXPIRES"])
        for view in views {
            let cells = [
                view.name, view.kindName, view.sizeName, view.stateName, view.id, view.kid, view.group ?? view.group_id,
                view.not_after ?? view.deactivation_date,
            ]
            table.add(
                cells + (hasLabels ? [view.label ?? view.name] : []) + [view.last_used, view.certificate_not_after])
        }
        return table.text(
            empty:
                "There is no object\(group == nil ? "" : " in this group"). Create one: kmsctl key generate,"
                + " or kmsctl key import.")
    }

    /// Names are unique in the KMS, and labels are not.
    private static func clashes(_ views: [KeyView]) -> [String] {
        let keys = Dictionary(grouping: views.filter(\.isPrivate)) { $0.label ?? $0.name ?? "" }
        return keys.filter { $0.value.count > 1 && !$0.key.isEmpty }.sorted { $0.key < $1.key }.map { label, keys in
            let names = keys.map { "\"\($0.name ?? "")\"" }.joined(separator: ", ")
            return
                "\(keys.count) private keys have the PKCS#11 label \"\(label)\": \(names). A lookup by label returns"
                + " the key with that name. For the others, use the URI that `kmsctl key show` prints"
        }
    }
}
