import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSModel
import KMSSupport
import KMSTransport

struct AppCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "app", abstract: "Manage apps (clients that log in with an API key).",
            subcommands: [Create.self, List.self, Update.self, ShowKey.self, ResetKey.self, DeleteCommand<Self>.self])
    }

    struct Create: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Create an app, which is a program's identity in the KMS.",
                discussion: """
                    Its API key is the PIN of the PKCS#11 module. For example, for a program that only signs:

                      kmsctl app create signer --group web=SIGN --settings signer.conf
                    """)
        }

        @Argument(help: "Name of the new app.", transform: ObjectName.parse)
        var name: String
        @Option(
            name: .customLong("group"),
            help: ArgumentHelp(
                "Group whose keys the app can use, with permissions, such as web=SIGN. A group name alone grants the use"
                    + " and creation of keys, and web=ALL, which stands alone, also their export, change and deletion. Can be repeated; the first is the app's default group.",
                valueName: "name[=permissions]"))
        var groups: [String]
        @Option(help: "Description of the app.")
        var description: String?
        @OptionGroup var file: SettingsOption
        @OptionGroup var existing: ExistingOption
        @OptionGroup var options: ConnectionOptions

        func validate() throws {
            guard !groups.isEmpty else { throw ValidationError("Specify at least one --group.") }
        }

        func run() throws {
            try file.check(for: name)
            let client = try AdminClient.connect(options)
            defer { client.close() }
            let grants = try GroupPermissions(groups.map { try grant($0, client) }, current: [], client)
            let old: App? = try existing.object("app", name, find: { try client.withPermissions(client.app(name)) }) {
                [
                    "groups and permissions": grants.areThose(of: $0), "state": $0.enabled,
                    "description": description == nil || description == $0.description,
                ]
            }
            var request = AppRequest(name: name)
            request.description = description
            request.interface = "PKCS11"
            try grants.add(to: &request, client)
            request.defaultGroup = grants.firstGroup
            request.secretSize = AppRequest.defaultSecretSize
            let app =
                try old
                ?? client.send(
                    .post, "/sys/v1/apps", body: request, doing: "creating app \"\(name)\"", as: App.self)
            let written =
                file.settings == nil
                ? nil : try file.write(client.apiKey(of: app).text, of: app.name, SavedConnection(client.target.slot))
            try Output.show(AppView(app, nil), changed: old == nil, asJSON: options.json) {
                "App \(app.name) \(old == nil ? "" : "exists, and ")has id \(app.appID). "
                    + (written ?? "Get its API key: kmsctl app show-key \(app.name) --output FILE.")
            }
        }

        /// A group's name may contain `=`, so a group with the whole argument as its name takes precedence.
        private func grant(_ argument: String, _ client: AdminClient) throws -> PermissionGrant {
            guard argument.contains("=") else { return PermissionGrant(group: argument) }
            do {
                return PermissionGrant(group: try client.groupID(argument))
            } catch let failure as CommandFailure where failure.code == .notFound {
                if let grant = PermissionGrant(argument: argument) { return grant }
                throw CommandFailure(
                    .notFound, "there is no group \"\(argument)\"",
                    remedy: "To grant permissions, write both sides of the =, as in --group web=SIGN.")
            }
        }
    }

    struct List: ParsableCommand {
        static var configuration: CommandConfiguration { CommandConfiguration(abstract: "List the apps.") }

        @OptionGroup var options: ConnectionOptions

        func run() throws {
            let client = try AdminClient.connect(options)
            defer { client.close() }
            let apps = try client.allByName(App.self, where: [("group_permissions", "true")]).map {
                AppView($0, client)
            }
            try Output.show(apps, asJSON: options.json) {
                var table = Table("NAME", "ID", "GROUPS", "ENABLED", "CREATED", "PERMISSIONS", "LAST USED")
                for app in apps {
                    table.add(
                        app.name, app.app_id, GroupReference.list(app.groups),
                        app.enabled ? "yes" : "no", app.created_at, app.grants, app.last_used)
                }
                return table.text(empty: "There is no app. Create one: kmsctl app create NAME --group GROUP=SIGN.")
            }
        }
    }
}

extension AppCommand: DeletesByName {
    static let noun = "app"
    static let deleteAbstract = "Delete an app and its API key."

    static func deletion(of name: String, _ client: AdminClient) throws -> Deletion {
        let app = try client.app(name)
        var deletion = Deletion(kind: noun, id: app.appID, name: app.name, path: "/sys/v1/apps", idKey: "app_id")
        deletion.finish = {
            guard let setup = try ServerApps.stopImports(of: app, client) else { return }
            Output.note("disabled \(setup). To delete it, run `kmsctl server remove \(app.name.shellWord)`")
        }
        return deletion
    }
}

private struct AppView: Encodable {
    var app_id: String
    var name: String
    var description: String?
    var enabled: Bool
    var default_group: String?
    var groups: [GroupReference]
    var created_at: String?
    var last_used: String?
    /// By group id; nil if the KMS did not send them.
    var permissions: [String: [String]]?

    /// The permissions in the form of --group. A long list is summarized.
    var grants: String {
        groups.map { group in
            let granted = permissions?[group.group_id] ?? []
            let text = granted.count > 4 ? "(\(granted.count) permissions)" : granted.joined(separator: ",")
            return "\(group.name ?? group.group_id)=\(text)"
        }.joined(separator: " ")
    }

    /// - Parameter client: for the names of the groups.
    init(_ app: App, _ client: AdminClient?) {
        app_id = app.appID
        name = app.name
        description = app.description
        enabled = app.enabled
        default_group = app.defaultGroup
        groups = app.groups.ids.map { GroupReference($0, client) }
        created_at = app.createdAt?.rfc3339
        last_used = app.lastusedAt?.asLastUse
        if case .permissions(let granted) = app.groups { permissions = granted }
    }
}
