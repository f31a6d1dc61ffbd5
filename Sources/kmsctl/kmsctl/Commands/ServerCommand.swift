// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import Glibc
import KMSAdmin
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport
import KMSTransport

struct ServerCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "server", abstract: "Give web servers access to the KMS.",
            subcommands: [Add.self, ServerList.self, Remove.self])
    }

    struct Add: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Create a web server's group and credentials, and write its file for `kmsctl nginx adopt`.",
                discussion: """
                    Run it as an administrator. For example:

                      kmsctl server add web1 --group web

                    The file has the endpoints, the CA, a credential that can only sign, and a temporary one that can \
                    import. To adopt more keys later, run this command again. For OpenBao or Vault, set BAO_ADDR or \
                    VAULT_ADDR and an administrator's token; a group is then a Transit mount. For a cloud, add --print.
                    """)
        }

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
                "URL at which the web server reaches the KMS. Repeatable. Default: this command's endpoint, or all nodes of its cluster.",
                valueName: "url"))
        var serverEndpoint: [String] = []
        @Option(
            help: ArgumentHelp(
                "How long the file can import keys, up to 30d. Default: 1d, or 1h with DSM.",
                valueName: "duration"))
        var validFor: DurationOption?
        @Flag(
            help: "Use an existing app of this name that this command did not create. Its API key goes into the file.")
        var reuseApp: Bool = false
        @OptionGroup var module: SettingsOption
        @OptionGroup var documents: PrintOption
        @OptionGroup var options: ConnectionOptions

        private struct Result: Encodable {
            let name: String
            let output: String
            let import_until: String
            let group: String
            let group_created: Bool
            let endpoints: [String]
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
            if module.settings != nil, output != nil || documents.isChosen {
                throw ValidationError("--settings takes the place of the server file, so omit --output and --print.")
            }
            if documents.isChosen, output != nil || validFor != nil || reuseApp || !serverEndpoint.isEmpty {
                throw ValidationError("--print writes no file, so it takes only --group.")
            }
            if serverEndpoint.contains(where: { (try? EndpointURL($0)) == nil }) {
                throw ValidationError("--server-endpoint must have the form https://host:port.")
            }
            if output != "-" { try PrivateFile.validate(output, option: "--output") }
        }

        func run() throws {
            if documents.isChosen {
                let slot: Configuration.Slot = try options.target(for: .fleet(group: group ?? name)).slot
                return try documents.show(slot.accessDocuments(server: name, group: group ?? name), options)
            }
            let target: Target = try options.target(for: .servers)
            guard target.slot.hasFortanixAPI || target.slot.group != nil else { throw OtherKMS.lackOfServers }
            let path = output ?? name + ".kms"
            if path != "-", module.settings == nil { try checkPlace(path) }
            try module.check(for: name)
            let kms: any KeyManager = try target.connect(options)
            defer { kms.close() }
            var server: any ServerEntry = try kms.server(named: name)
            let isNew: Bool = !server.hasCredential
            let wasServer: Bool = server.hasCredential && server.id != nil
            let seconds = try validFor?.seconds ?? kms.defaultImportSeconds()
            let group: ServerGroup = try server.group(named: self.group, reusesApp: reuseApp)
            if group.isNew { try noteOtherGroups(than: group, kms) }
            var file = try server.issueFile(in: group, seconds: seconds)
            try test(file, at: target)
            if !serverEndpoint.isEmpty {
                file.connection.endpoints = try serverEndpoint.map { try EndpointURL($0).text }
            } else if let cause = try kms.causeOfMissingNodes() {
                Output.note(
                    "warning: \(name) may lack nodes of the cluster: \(cause). To name the nodes, repeat this command with"
                        + " --server-endpoint URL for each")
            }
            if !isNew { Output.note(noteOnEarlierCredential(at: target)) }
            if serverEndpoint.isEmpty, file.endpoints.allSatisfy(Target.isLoopback) {
                Output.note("\(target.endpoint) works only on this machine. For another one, add --server-endpoint URL")
            }
            if let sentence = try module.write(file.apiKey.text, of: name, file.connection) {
                let result = ["name": name, "group": group.name, "output": module.settings]
                return try Output.show(result, changed: !wasServer, asJSON: options.json) { sentence }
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
                endpoints: file.endpoints, keys: group.keys, other_servers: group.servers, renewer: group.renewer?.host,
                deleted_chains: deleted)
            // A new file for a known server changes nothing that lasts.
            try Output.show(result, changed: !wasServer || !deleted.isEmpty, asJSON: options.json) {
                let wrote: String = "Wrote \(path). It contains credentials, and can import keys until \(expiry)."
                let steps: [String] = advice.steps(file: String(path.split(separator: "/").last ?? ""))
                let nodes = ["Its endpoints: \(file.endpoints.joined(separator: ", "))."]
                let lines: [String] = advice.facts + nodes + [wrote] + steps
                return lines.map { Output.printable($0) }.joined(separator: "\n")
            }
        }

        private func noteOnEarlierCredential(at target: Target) -> String {
            guard !target.slot.hasFortanixAPI else {
                return "\"\(name)\" exists and keeps its API key, so use this file only on that machine"
            }
            return "\"\(name)\" exists, and its earlier credentials stay valid. To end those, follow"
                + " \"Replace a server's credential\" in openbao.md"
        }

        /// Logs in with the file, at the address that this machine is known to reach.
        private func test(_ file: ServerFile, at target: Target) throws {
            var local: ServerFile = file
            local.connection.endpoints = target.slot.endpoints
            try local.connectToImport(base: target.slot, options).close()
        }

        /// A mistyped or forgotten --group would import the keys again.
        private func noteOtherGroups(than created: ServerGroup, _ kms: any KeyManager) throws {
            let unshared = try kms.authorityGroups().flatMap { [$0, KeyGroup.authorityPrefix + $0] } + [created.name]
            let others: [String] = try kms.groupNames().filter { !unshared.contains($0) }
            guard !others.isEmpty, try group != nil || !kms.servers(including: []).isEmpty else { return }
            Output.note(
                "there was no group \"\(created.name)\", so it was created. Existing groups: \(Output.firstFew(others))."
                    + " To share the keys of one, run `kmsctl server remove \(name.shellWord)`, and add the server"
                    + " with that --group before you adopt it")
        }

        private func checkPlace(_ path: String) throws {
            try PrivateFile.checkPlace(path)
            guard PrivateFile.exists(path), (try? GivenFile(path: path, limit: 1))?.bytes != [],
                !ServerFile.exists(at: path, for: name)
            else { return }
            throw CommandFailure(
                .input, "\(path) exists, and is not this server's file", remedy: "Specify another one with --output.")
        }
    }

    struct Remove: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Revoke a web server's credentials. Its keys stay in the KMS.",
                discussion: """
                    Run it as an administrator. The server's handshakes fail immediately. For example:

                      kmsctl server remove web1

                    To give it a new credential, repeat `kmsctl server add` and `kmsctl nginx adopt`.
                    """)
        }

        @Argument(help: "Name of the web server.")
        var name: String
        @Flag(help: "Succeed if there is no such server.")
        var ifExists: Bool = false
        @OptionGroup var deletion: DeletionOptions
        @OptionGroup var options: ConnectionOptions

        private struct Result: Encodable {
            let name: String
            let remaining_keys: [String]
        }

        func run() throws {
            let kms: any KeyManager = try options.connect(for: .servers)
            defer { kms.close() }
            let server: any ServerEntry = try kms.server(named: name)
            if server.id == nil, ifExists {
                return try Output.show(Result(name: name, remaining_keys: []), changed: false, asJSON: options.json) {
                    Output.printable("There is no server \(name).")
                }
            }
            guard let id = server.id else {
                throw CommandFailure(
                    .notFound, "there is no server \"\(name)\"",
                    remedy: "See `kmsctl server list`. For a renewer, use `kmsctl renewer remove`.")
            }
            // A KMS that cannot list its reports must not delay a revocation.
            let hosts = (try? kms.allReportedServers())?.filter { $0.name == name } ?? []
            let users = hosts.filter { !$0.is_silent }.compactMap(\.host).unique.sorted()
            if users.contains(where: { $0 != name }) {
                Output.note(
                    "warning: these hosts use the credential of \(name), and all of them lose it: \(Output.firstFew(users))."
                        + " A retired host that shares its credential needs no removal")
            }
            let notice =
                "handshakes that still use the credential of \(name) will fail immediately"
                + (server.lastUse.map { ". Last use: \($0)" } ?? "")
            try deletion.confirm(
                [Deletion(kind: "server", id: id, name: name, path: "", idKey: "", notice: notice)], when: "", options)
            let keys = try server.remove()
            kms.noteRemaining("\(name) can still sign", for: hosts, step: "remove the server there too")
            try Output.show(Result(name: name, remaining_keys: keys), changed: true, asJSON: options.json) {
                Output.printable(
                    "Removed the server \(name)."
                        + (keys.isEmpty ? "" : " These keys stay in the KMS: \(Output.firstFew(keys))."))
            }
        }
    }
}
