import ArgumentParser
import KMSModel

struct KeyCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "key", abstract: "Manage keys and other security objects.",
            subcommands: [
                KeyImport.self, KeyGenerate.self, KeyList.self, Show.self, Reference.self, KeyDelete.self,
            ])
    }

    struct Show: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Show a key's attributes, PKCS#11 URI and NGINX directive. With --json, also its public key.")
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Name or key ID (kid) of the object.")
        var name: String

        func run() throws {
            let client = try options.keyReader()
            defer { client.close() }
            let key = client.view(try client.key(name))
            try Output.show(key, asJSON: options.json) { key.text }
        }
    }
}
