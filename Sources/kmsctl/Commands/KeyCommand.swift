import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSModel
import KMSSites

struct KeyCommand: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "key", abstract: "Manage keys and other security objects.",
            subcommands: [
                KeyImport.self, KeyGenerate.self, KeyList.self, Show.self, Reference.self, Disable.self, Enable.self,
                Rotate.self, Revoke.self, KeyCopy.self, KeyDelete.self, KeyRestore.self,
            ])
    }

    struct Show: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract:
                    "Show a key's attributes, its PKCS#11 label, ID and URI, and its NGINX lines. With --json, also its public key."
            )
        }

        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Name or key ID (kid) of the object.")
        var name: String

        func run() throws {
            let key = try options.withKeyManager { $0.viewWithSite(try $0.key(name)) }
            try Output.show(key, asJSON: options.json) { key.text }
        }
    }
}
