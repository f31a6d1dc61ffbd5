import ArgumentParser
import CommandSupport
import FortanixAPI
import Glibc
import KMSAdmin
import KMSModel
import KMSSupport
import KMSTransport

/// The API key of an app: reading it, and replacing one that others may know.
extension AppCommand {
    struct ShowKey: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                commandName: "show-key", abstract: "Print an app's API key, or write it to a file.")
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Name or ID of the app.")
        var name: String
        @OptionGroup var destination: KeyDestination

        func run() throws {
            let client = try AdminClient.connect(options)
            defer { client.close() }
            try destination.deliver(try client.app(name), client, options)
        }
    }

    struct ResetKey: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                commandName: "reset-key",
                abstract: "Rotate an app's API key, and print the new key or write it to a file.",
                discussion: """
                    The old key and its sessions are revoked immediately, so clients cannot sign until they have the \
                    new key. To rotate without downtime, keep the old key valid for a grace period:

                      kmsctl app reset-key NAME --keep-old 1h --output NAME.api-key

                    Then replace the file that api_key names on the web server, /etc/kms-pkcs11/api-key after an adoption, and \
                    reload NGINX. If the key is in the settings themselves, use --settings instead of --output, and restart NGINX. \
                    `kmsctl status` there fails until each server has the new key.
                    """)
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Name or ID of the app.")
        var name: String
        @Option(
            help: ArgumentHelp(
                "How long the old key stays valid, such as 90s, 15m, 2h or 7d. Maximum: 30d.", valueName: "duration"
            ))
        var keepOld: DurationOption?
        @OptionGroup var destination: KeyDestination

        func validate() throws {
            guard keepOld?.seconds ?? 1 <= 30 * 86_400 else {
                throw ValidationError("--keep-old can be 30d at most.")
            }
        }

        func run() throws {
            try destination.place.check()
            let client = try AdminClient.connect(options)
            defer { client.close() }
            let app = try client.app(name)
            try destination.file.check(for: app.name)
            if keepOld != nil { try checkNoOlderKey(app, client) }
            struct ResetRequest: Encodable {
                var secret_size: Int
                var credential_migration_period: Int64?
            }
            try client.send(
                .post, "/sys/v1/apps/\(AdminClient.escaped(app.appID))/reset_secret",
                body: ResetRequest(
                    secret_size: AppRequest.defaultSecretSize, credential_migration_period: keepOld?.seconds),
                doing: "replacing the API key of \"\(app.name)\"")
            try destination.deliver(app, isNew: true, client, options)
            if keepOld == nil, let setup = try ServerApps.stopImports(of: app, client) {
                Output.note("disabled \(setup), so the server's file can no longer import keys")
            }
        }

        /// The KMS keeps one old key. Programs may still use it, and whoever gives --keep-old wants none of them to fail.
        private func checkNoOlderKey(_ app: App, _ client: AdminClient) throws {
            guard let end = try client.credential(of: app).response.previousCredential?.validUntil else { return }
            throw CommandFailure(
                .refused,
                "the previous API key of \"\(app.name)\" is valid until \(end.rfc3339), and another"
                    + " reset would revoke it now",
                remedy: "Deploy the current key to all clients: kmsctl app show-key \(app.name) --output FILE. Without"
                    + " --keep-old, reset-key revokes all old keys immediately.")
        }
    }
}

/// Where an API key goes.
struct KeyDestination: ParsableArguments {
    @OptionGroup var place: OutputOption
    @OptionGroup var file: SettingsOption

    func validate() throws {
        if place.output != nil, file.settings != nil { throw ValidationError("Specify either --output or --settings.") }
    }

    func deliver(_ app: App, isNew: Bool = false, _ client: AdminClient, _ options: ConnectionOptions) throws {
        let state = try client.credential(of: app)
        let answer = state.response
        guard let secret = answer.credential.secret else {
            throw CommandFailure(.refused, "app \"\(app.name)\" does not log in with an API key")
        }
        let key = APIKey.text(app: app.appID, secret: secret)
        struct Result: Encodable {
            var app_id: String
            var name: String
            var api_key: String?
            var output: String?
            /// Until when the key before this one works, too.
            var old_key_valid_until: String?
            var previous_key_file: String?
            var changed: Bool?
        }
        let oldEnd = answer.previousCredential?.validUntil.rfc3339
        if let oldEnd, !options.json { Output.note("the previous API key of \(app.name) is valid until \(oldEnd)") }
        if state.isVoteSuspended, !options.json {
            Output.note(
                "\(app.name) is an approver, and its vote is suspended because its API key was replaced without approval."
                    + " Keep the previous key until the vote is restored: see approvals.md")
        }
        var result = Result(app_id: app.appID, name: app.name, api_key: key, old_key_valid_until: oldEnd)
        if isNew { result.changed = true }
        if let sentence = try file.write(key, of: app.name, SavedConnection(client.target.slot)) {
            (result.api_key, result.output) = (nil, file.settings)
            return try Output.show(result, asJSON: options.json) {
                sentence + (isNew ? " Restart the programs that read it." : "")
            }
        }
        if let file = try place.file() {
            if state.isVoteSuspended { result.previous_key_file = try keepPreviousKey(file, replacedBy: key) }
            try PrivateFile.write(Array((key + "\n").utf8), to: file)
            result.api_key = nil
            result.output = file
            return try Output.show(result, asJSON: options.json) {
                "The API key of \(app.name) is in \(file)."
                    + (result.previous_key_file.map { " The previous one is in \($0)." } ?? "")
            }
        }
        try Output.show(result, asJSON: options.json) { key }
    }

    /// An approver's previous key may be the only way to restore its vote, so it gets a second name.
    ///
    /// - Returns: that name; nil if the file holds no other API key.
    private func keepPreviousKey(_ path: String, replacedBy key: String) throws -> String? {
        guard case .file(let file) = try PrivateFile.place(of: path), let old = try? APIKey.file(file), old.text != key
        else { return nil }
        let kept = "\(file).old-\(time(nil))-\(getpid())"
        guard link(file, kept) == 0 else {
            throw CommandFailure(
                .input, "cannot keep the previous API key as \(kept): \(String(cString: strerror(errno)))",
                remedy: "Write the new key to another file: kmsctl app show-key NAME --output FILE.")
        }
        return kept
    }
}

/// An app's credential, with the field that kmsd adds.
private struct CredentialState: Decodable {
    private enum CodingKeys: String, CodingKey { case isVoteSuspended = "vote_suspended" }

    let response: AppCredentialResponse
    let isVoteSuspended: Bool

    init(from decoder: any Decoder) throws {
        response = try AppCredentialResponse(from: decoder)
        let fields = try decoder.container(keyedBy: CodingKeys.self)
        isVoteSuspended = try fields.decodeIfPresent(Bool.self, forKey: .isVoteSuspended) ?? false
    }
}

extension AdminClient {
    fileprivate func credential(of app: App) throws -> CredentialState {
        try get(
            "/sys/v1/apps/\(Self.escaped(app.appID))/credential", doing: "reading the API key",
            as: CredentialState.self)
    }
}
