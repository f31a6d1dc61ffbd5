// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import Glibc
import KMSAdmin
import KMSFleet
import KMSModel
import KMSSupport
import KMSTransport

struct ServerCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "server", abstract: "Give web servers access to kmsd or Fortanix DSM.",
            subcommands: [Add.self, ServerList.self, Remove.self])
    }

    struct Add: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Create a web server's group and app, and write its file for `kmsctl nginx adopt`.",
                discussion:
                    "The file has the endpoint, the CA, an API key that can only sign, and a temporary one that can only import. To adopt more keys later, run this command again."
            )
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Name of the web server.")
        var name: String
        @Option(
            help: ArgumentHelp(
                "Group for its keys. Servers of the same sites share one. Default: NAME, unless that group is in use.",
                valueName: "name"),
            transform: ObjectName.parse)
        var group: String?
        @Option(help: ArgumentHelp("File to write, or - for standard output. Default: NAME.kms.", valueName: "file"))
        var output: String?
        @Option(
            help: ArgumentHelp(
                "URL at which the web server reaches the KMS. Default: this command's endpoint.", valueName: "url"))
        var serverEndpoint: String?
        @Option(
            help: ArgumentHelp(
                "How long the file can import keys, up to 30d. Default: 1d with kmsd, 1h with DSM.",
                valueName: "duration"))
        var validFor: DurationOption?
        @Flag(
            help: "Use an existing app of this name that this command did not create. Its API key goes into the file.")
        var reuseApp: Bool = false

        private struct Result: Encodable {
            let name: String
            let output: String
            let import_until: String
            let group: String
            let group_created: Bool
            let keys: [String]
            let other_servers: [String]
            /// The renewer's host.
            let renewer: String?
            let deleted_chains: [String]
        }

        func validate() throws {
            guard name.count <= 200, HostName.parse(name + ".x") != nil else {
                throw ValidationError("The name must have the form of a host name, such as web1.")
            }
            guard (1...30 * 86_400).contains(validFor?.seconds ?? 1) else {
                throw ValidationError("--valid-for must be from 1s to 30d.")
            }
            if let serverEndpoint, (try? EndpointURL(serverEndpoint)) == nil {
                throw ValidationError("--server-endpoint must have the form https://host:port.")
            }
            if output != "-" { try PrivateFile.validate(output, option: "--output") }
        }

        func run() throws {
            let path = output ?? name + ".kms"
            if path != "-" { try checkPlace(path) }
            let client = try AdminClient.connect(options)
            defer { client.close() }
            var server = try ServerApps(name, client)
            let isNew = server.signing == nil
            let wasServer: Bool = server.signing?.appType == ServerAppType.signing
            let seconds = try validFor?.seconds ?? (client.isKmsd() ? 86_400 : 3_600)
            let group: ServerGroup = try server.group(named: self.group, reusesApp: reuseApp)
            if group.isNew { try noteOtherGroups(than: group, client) }
            var file = try server.issueFile(in: group, seconds: seconds)
            try file.connect(with: file.setupKey, base: client.target.slot, options).close()
            if let serverEndpoint { file.endpoints = [try EndpointURL(serverEndpoint).text] }
            if !isNew {
                Output.note("\"\(name)\" exists and keeps its API key. Give another machine a name of its own")
            }
            if serverEndpoint == nil, ["localhost", "127.0.0.1", "::1", "[::1]"].contains(client.target.endpoint.host) {
                Output.note(
                    "\(client.target.endpoint) works only on this machine. For another one, add --server-endpoint URL")
            }
            if path == "-" {
                Output.print(file.content.text)
                try Output.check()
            } else {
                _ = try PrivateFile.remove(path)
                try PrivateFile.create(path, with: file.content)
            }
            let deleted: [String] = try group.handOverSites(of: name)
            let advice: ServerAdvice = ServerAdvice(server: name, group: group, deletedChains: deleted)
            guard path != "-" else { return (advice.facts + advice.handover).forEach(Output.note) }
            let expiry = Timestamp(seconds: Timestamp.now.seconds + seconds).rfc3339
            let result: Result = Result(
                name: name, output: path, import_until: expiry, group: group.name, group_created: group.isNew,
                keys: group.keys, other_servers: group.servers, renewer: group.renewer?.host, deleted_chains: deleted)
            // A new file for a known server changes nothing that lasts.
            try Output.show(result, changed: !wasServer || !deleted.isEmpty, asJSON: options.json) {
                let wrote: String = "Wrote \(path). It contains credentials, and can import keys until \(expiry)."
                let steps: [String] = advice.steps(file: String(path.split(separator: "/").last ?? ""))
                let lines: [String] = advice.facts + [wrote] + steps
                return lines.map { Output.printable($0) }.joined(separator: "\n")
            }
        }

        /// A mistyped or forgotten --group would import the keys again.
        private func noteOtherGroups(than created: ServerGroup, _ client: AdminClient) throws {
            let others: [String] = try client.allByName(GroupResponse.self).map(\.name).filter { $0 != created.name }
            guard !others.isEmpty, try group != nil || !ServerApps.all(client).isEmpty else { return }
            Output.note(
                "there was no group \"\(created.name)\", so it was created. Existing groups: \(Output.firstFew(others))."
                    + " To share the keys of one, run `kmsctl server remove \(name.shellWord)`, and add the server"
                    + " with that --group before you adopt it")
        }

        private func checkPlace(_ path: String) throws {
            try PrivateFile.checkPlace(path)
            guard PrivateFile.exists(path), (try? GivenFile(path: path, limit: 1))?.bytes != [],
                (try? ServerFile(path: path))?.name != name
            else { return }
            throw CommandFailure(
                .input, "\(path) exists, and is not this server's file", remedy: "Specify another one with --output.")
        }
    }

    struct Remove: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(abstract: "Revoke a web server's credentials. Its keys stay in the KMS.")
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Name of the web server.")
        var name: String
        @OptionGroup var deletion: DeletionOptions

        private struct Result: Encodable {
            let name: String
            let remaining_keys: [String]
        }

        func run() throws {
            let client = try AdminClient.connect(options)
            defer { client.close() }
            let server = try ServerApps(name, client)
            guard server.exists, let app = server.signing ?? server.setup else {
                throw CommandFailure(.notFound, "there is no server \"\(name)\"", remedy: "See `kmsctl server list`.")
            }
            let notice = "its handshakes will fail immediately. Last use: \(app.lastusedAt?.asLastUse ?? "never")"
            try deletion.confirm(
                [Deletion(kind: "server", id: app.appID, name: name, path: "", idKey: "", notice: notice)], when: "",
                options)
            let keys = try server.remove()
            try Output.show(Result(name: name, remaining_keys: keys), changed: true, asJSON: options.json) {
                Output.printable(
                    "Removed the server \(name)."
                        + (keys.isEmpty ? "" : " These keys stay in the KMS: \(Output.firstFew(keys))."))
            }
        }
    }
}
