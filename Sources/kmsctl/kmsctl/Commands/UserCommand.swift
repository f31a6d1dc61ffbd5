import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSModel
import KMSSupport
import KMSTransport

struct UserCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "user", abstract: "Manage users and their roles.",
            subcommands: [Create.self, List.self, Update.self, RequireTOTP.self, ResetTOTP.self, Delete.self])
    }

    struct Create: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Create a user.",
                discussion: """
                    With kmsd, the password is read from --password-file; otherwise kmsctl prompts for it. Fortanix \
                    DSM sends an invitation by email instead.
                    """)
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Email address that the user logs in with.", transform: ObjectName.parse)
        var email: String
        @Option(help: "Account role.")
        var role = UserRole.member
        @Option(
            name: .customLong("group"),
            help: ArgumentHelp(
                "Grant a member the administrator or auditor role in a group, such as web=auditor. Can be repeated.",
                valueName: "name=role"))
        var groups: [GroupGrant] = []
        @OptionGroup var password: NewPassword

        func run() throws {
            let client = try AdminClient.connect(options)
            defer { client.close() }
            var request = UserRequest()
            request.userEmail = email
            request.accountRole = [role.wire.rawValue]
            request.addGroups = try client.roles(groups)
            if password.passwordFile != nil {
                try client.requireKmsd(
                    for: "user create --password-file",
                    remedy: "Omit the option. Fortanix DSM sends an invitation, and the user chooses a password.")
            }
            // In DSM, POST /sys/v1/users is a sign-up outside of any account.
            let isInvitation = try !client.isKmsd()
            if !isInvitation { request.userPassword = try password.read(for: email).text }
            let user = try client.send(
                .post, isInvitation ? "/sys/v1/users/invite" : "/sys/v1/users", body: request,
                doing: "creating user \"\(email)\"", as: User.self)
            try Output.show(UserView(user, nil), changed: true, asJSON: options.json) {
                "User \(user.userEmail) has id \(user.userID)."
                    + (isInvitation ? " The user must accept the invitation that the KMS sends." : "")
            }
        }
    }

    struct List: ParsableCommand {
        static var configuration: CommandConfiguration { CommandConfiguration(abstract: "List the users.") }

        @OptionGroup var options: ConnectionOptions

        func run() throws {
            let client = try AdminClient.connect(options)
            defer { client.close() }
            let users = try client.allByName(User.self).map { UserView($0, client) }
            try Output.show(users, asJSON: options.json) {
                var table = Table("EMAIL", "ID", "ROLE", "ENABLED", "GROUPS", "CREATED", "TOTP", "PASSWORD")
                for user in users {
                    table.add(
                        user.user_email, user.user_id, user.role ?? "-", user.enabled ? "yes" : "no",
                        user.groups.map { "\($0.name ?? $0.group_id)=\($0.roles.joined(separator: "+"))" }
                            .joined(separator: ","), user.created_at, user.totp_enabled.map { $0 ? "yes" : "no" },
                        user.password_set_by_administrator == true ? "assigned" : nil)
                }
                return table.text(empty: "There is no user that you can see.")
            }
        }
    }

    struct Update: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract:
                    "Change a user's roles, or disable or enable the user. Applies to active sessions immediately.")
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Email or ID of the user.")
        var user: String
        @Option(help: "Account role.")
        var role: UserRole?
        @Option(
            name: .customLong("group"),
            help: ArgumentHelp(
                "Grant a member the administrator or auditor role in a group, such as web=auditor. Can be repeated.",
                valueName: "name=role"))
        var groups: [GroupGrant] = []
        @Option(help: ArgumentHelp("Remove the user from this group. Can be repeated.", valueName: "name"))
        var removeGroup: [String] = []
        @Flag(inversion: .prefixedEnableDisable, help: "Allow or deny logins by the user.")
        var login: Bool?

        func validate() throws {
            guard role != nil || login != nil || !groups.isEmpty || !removeGroup.isEmpty else {
                throw ValidationError("Nothing to change: specify --role, --group, --remove-group or --disable-login.")
            }
        }

        func run() throws {
            let client = try AdminClient.connect(options)
            defer { client.close() }
            let found = try client.user(user)
            var request = UserRequest()
            request.accountRole = role.map { [$0.wire.rawValue] }
            request.enable = login
            // DSM modifies only the groups that the user is in.
            let roles = try client.roles(groups) ?? [:]
            let added = roles.filter { found.groups[$0.key] == nil }
            let modified = roles.filter { found.groups[$0.key] != nil }
            request.addGroups = added.isEmpty ? nil : added
            request.modGroups = modified.isEmpty ? nil : modified
            var removed: [String: [String]] = [:]
            for id in try removeGroup.map(client.groupID) { removed[id] = found.groups[id] ?? [] }
            request.delGroups = removed.isEmpty ? nil : .permissions(removed)
            let changed = try client.send(
                .patch, "/sys/v1/users/\(AdminClient.escaped(found.userID))", body: request,
                doing: "changing user \"\(found.userEmail)\"", as: User.self)
            let isChanged: Bool = try Output.compact(UserView(found, nil)) != Output.compact(UserView(changed, nil))
            try Output.show(UserView(changed, nil), changed: isChanged, asJSON: options.json) {
                isChanged ? "Changed \(changed.userEmail)." : "\(changed.userEmail) is unchanged."
            }
        }
    }

    struct Delete: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Remove a user from the account and terminate their sessions. Prompts for confirmation.")
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Email or ID of the user.")
        var user: String
        @OptionGroup var deletion: DeletionOptions

        func run() throws {
            let client = try AdminClient.connect(options)
            defer { client.close() }
            let found = try client.user(user)
            let thing = Deletion(
                kind: "user", id: found.userID, name: found.userEmail, path: "/sys/v1/users", idKey: "user_id",
                nameKey: "user_email",
                isForEver: false, pathSuffix: "/accounts")
            try deletion.delete([thing], client, options)
        }
    }
}

private struct UserView: Encodable {
    struct GroupReference: Encodable {
        var group_id: String
        var name: String?
        var roles: [String]
    }

    var user_id: String
    var user_email: String
    var role: String?
    var enabled: Bool
    var pending: Bool
    var groups: [GroupReference]
    var created_at: String?
    var totp_enabled: Bool?
    var password_set_by_administrator: Bool?

    /// - Parameter client: for the names of the groups.
    init(_ user: User, _ client: AdminClient?) {
        user_id = user.userID
        user_email = user.userEmail
        role = UserRole(user.accountRole)?.rawValue
        enabled = user.accountRole.contains("STATEENABLED")
        pending = user.accountRole.contains("PENDINGINVITE")
        groups = user.groups.keys.sorted().map { id in
            let roles = (user.groups[id] ?? []).compactMap(GroupRole.init(wire:)).map {
                $0 == .administrator ? "administrator" : "auditor"
            }
            return GroupReference(
                group_id: id, name: client.flatMap { $0.names.name(of: id, in: .groups, $0) }, roles: roles)
        }
        created_at = user.createdAt?.rfc3339
        totp_enabled = user.totpEnabled
        password_set_by_administrator = user.passwordSetByAdministrator
    }
}
