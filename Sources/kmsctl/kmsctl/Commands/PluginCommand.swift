import ArgumentParser
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSModel
import KMSTransport

struct PluginCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "plugin", abstract: "Manage KMS plugins, such as the X.509 CA.",
            subcommands: [Install.self, List.self, Invoke.self, DeleteCommand<Self>.self])
    }

    struct Install: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Install a plugin that is built into kmsd.",
                discussion: """
                    x509-ca uses a CA key to issue certificates for keys in the plugin's groups. Apps in those groups \
                    can invoke it, and it runs with the permissions of the calling app.
                    """)
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: ArgumentHelp("Built-in plugin to install: x509-ca.", valueName: "plugin"))
        var builtIn: String
        @Option(help: "Name of the new plugin. Default: the built-in name.", transform: ObjectName.parse)
        var name: String?
        @Option(
            name: .customLong("group"),
            help: ArgumentHelp(
                "Group whose keys the plugin can use. Can be repeated; the first is its default group.",
                valueName: "group"))
        var groups: [String]
        @Option(help: "Description of the plugin.")
        var description: String?

        func validate() throws {
            guard !groups.isEmpty else { throw ValidationError("Specify at least one --group.") }
        }

        func run() throws {
            let client = try AdminClient.connect(options)
            defer { client.close() }
            try client.requireKmsd(
                for: "plugin install", remedy: "In Fortanix DSM, install the plugin from its plugin library.")
            let ids = try groups.map { try client.groupID($0) }
            let name = name ?? builtIn
            var request = PluginRequest(name: name, source: PluginSource(pluginName: builtIn), groups: ids)
            request.description = description
            let plugin = try client.send(
                .post, "/sys/v1/plugins", body: request, doing: "installing plugin \"\(name)\"", as: Plugin.self)
            try Output.show(PluginView(plugin, nil), changed: true, asJSON: options.json) {
                "Plugin \(plugin.name) has id \(plugin.pluginID). Run it: kmsctl plugin invoke NAME --input FILE."
            }
        }
    }

    struct List: ParsableCommand {
        static var configuration: CommandConfiguration { CommandConfiguration(abstract: "List the plugins.") }

        @OptionGroup var options: ConnectionOptions

        func run() throws {
            let client = try AdminClient.connect(options)
            defer { client.close() }
            let plugins = try client.allByName(Plugin.self).map { PluginView($0, client) }
            try Output.show(plugins, asJSON: options.json) {
                var table = Table("NAME", "ID", "RUNS", "GROUPS", "ENABLED", "LAST RUN")
                for plugin in plugins {
                    table.add(
                        plugin.name, plugin.plugin_id, plugin.runs,
                        GroupReference.list(plugin.groups),
                        plugin.enabled ? "yes" : "no", plugin.lastrun_at)
                }
                return table.text(
                    empty: "There is no plugin. Install one: kmsctl plugin install x509-ca --group GROUP.")
            }
        }
    }

    struct Invoke: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Run a plugin and print its response.",
                discussion:
                    "A text response, such as a certificate, is printed as is. Anything else is printed as JSON.")
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Name or ID of the plugin.")
        var name: String
        @Option(help: "JSON input file (- for standard input). Default: no input.")
        var input: String?

        func run() throws {
            let body = try input.map { try InputFile.text($0, what: "the plugin's input") }
            let client = try AdminClient.connect(options)
            defer { client.close() }
            let plugin = try client.plugin(name)
            let answer = try run(plugin, body, client)
            if !options.json, let text = try? JSONDecoder().decode(String.self, from: Data(answer)) {
                // `print` ends the line, as the text itself usually does.
                Output.print(text.last == "\n" ? String(text.dropLast()) : text)
            } else if !answer.isEmpty {
                Output.print(Output.printable(json: String(decoding: answer, as: UTF8.self)))
            }
        }

        private func run(_ plugin: Plugin, _ input: [UInt8]?, _ client: AdminClient) throws -> [UInt8] {
            do {
                return try client.sendRaw(
                    .post, "/sys/v1/plugins/\(AdminClient.escaped(plugin.pluginID))", body: input,
                    doing: "running plugin \"\(plugin.name)\"")
            } catch var failure as CommandFailure
                where failure.code == .refused && failure.cause == .invalidRequest && input?.isEmpty != false
            {
                failure.remedy = "There was no input: use --input FILE, or --input - for standard input."
                throw failure
            }
        }
    }
}

extension PluginCommand: DeletesByName {
    static let noun = "plugin"
    static let deleteAbstract = "Delete a plugin."

    static func deletion(of name: String, _ client: AdminClient) throws -> Deletion {
        let plugin = try client.plugin(name)
        return Deletion(kind: noun, id: plugin.pluginID, name: plugin.name, path: "/sys/v1/plugins", idKey: "plugin_id")
    }
}

private struct PluginView: Encodable {
    var plugin_id: String
    var name: String
    var description: String?
    var enabled: Bool
    /// Of the built-in plugin; nil for Lua code.
    var runs: String?
    var groups: [GroupReference]
    var created_at: String?
    var lastrun_at: String?

    /// - Parameter client: for the names of the groups.
    init(_ plugin: Plugin, _ client: AdminClient?) {
        plugin_id = plugin.pluginID
        name = plugin.name
        description = plugin.description
        enabled = plugin.enabled
        runs = plugin.source.pluginName
        groups = plugin.groups.map { GroupReference($0, client) }
        created_at = plugin.createdAt?.rfc3339
        lastrun_at = plugin.lastrunAt?.rfc3339
    }
}
