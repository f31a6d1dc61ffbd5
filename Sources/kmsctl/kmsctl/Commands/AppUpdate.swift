import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSTransport

/// What an app may do, where it is used, and whether at all.
extension AppCommand {
    /// An app's current settings, in a form that is equal for equal ones.
    fileprivate static func settings(of app: App, _ client: AdminClient) throws -> String {
        var current: App = try client.withPermissions(app)
        current.lastusedAt = nil
        if case .permissions(let grants) = current.groups {
            current.groups = .permissions(grants.mapValues { $0.sorted() })
        }
        return try Output.compact(current)
    }

    struct Update: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Change an app's groups, permissions or allowed addresses, or disable or enable it.",
                discussion: """
                    Changes take effect immediately, including in active sessions.
                    """)
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Name or ID of the app.")
        var name: String
        @Option(
            name: .customLong("group"),
            help: ArgumentHelp(
                "Group whose keys the app can use, with permissions, such as web=SIGN,VERIFY. A group name alone"
                    + " keeps the app's permissions there, or grants the use and creation of keys in a new group. web=ALL"
                    + " grants all permissions. Can be repeated.",
                valueName: "name[=permissions]"))
        var groups: [PermissionGrant] = []
        @Option(help: ArgumentHelp("Remove the app from this group. Can be repeated.", valueName: "name"))
        var removeGroup: [String] = []
        @Option(help: ArgumentHelp("Default group for keys that the app creates.", valueName: "name"))
        var defaultGroup: String?
        @Option(
            name: .customLong("address"),
            help: ArgumentHelp(
                "Restrict the app to this IP address or CIDR range, such as 10.0.0.0/8. Can be repeated. Use `any`"
                    + " to allow all addresses.", valueName: "range"))
        var addresses: [String] = []
        @Option(help: "Description of the app.")
        var description: String?
        @Flag(inversion: .prefixedEnableDisable, help: "Allow or deny logins by the app.")
        var login: Bool?

        func validate() throws {
            let isEmpty = groups.isEmpty && removeGroup.isEmpty && addresses.isEmpty
            guard !isEmpty || defaultGroup != nil || description != nil || login != nil else {
                throw ValidationError("Nothing to change: see kmsctl app update --help.")
            }
            guard !addresses.contains("any") || addresses.count == 1 else {
                throw ValidationError("--address any cannot be combined with other addresses.")
            }
        }

        func run() throws {
            let client = try AdminClient.connect(options)
            defer { client.close() }
            let app = try client.app(name)
            let before: String = try AppCommand.settings(of: app, client)
            var request = AppRequest()
            try GroupPermissions(groups, current: app.groups.ids, client).add(to: &request, client)
            request.delGroups = removeGroup.isEmpty ? nil : .list(try removeGroup.map { try client.groupID($0) })
            request.defaultGroup = try defaultGroup.map { try client.groupID($0) }
            request.description = description
            request.enabled = login
            if !addresses.isEmpty {
                request.ipAddressPolicy = addresses == ["any"] ? .allowAll : .whitelist(addresses)
            }
            let changed = try client.send(
                .patch, "/sys/v1/apps/\(AdminClient.escaped(app.appID))", body: request,
                doing: "changing app \"\(app.name)\"", as: App.self)
            let setup: String? = login == false ? try ServerApps.stopImports(of: app, client) : nil
            let isChanged: Bool = try setup != nil || before != AppCommand.settings(of: app, client)
            try Output.show(changed, changed: isChanged, asJSON: options.json) {
                (isChanged ? "Changed \(changed.name)." : "\(changed.name) is unchanged.")
                    + (setup.map { " Disabled \($0), so the server's file can no longer import keys." } ?? "")
            }
        }
    }
}
