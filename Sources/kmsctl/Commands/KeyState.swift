// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import Glibc

/// The commands that change whether and as what a key is used.
extension KeyCommand {
    struct NamedKey: ParsableArguments {
        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Name or key ID (kid) of the key.")
        var name: String

        func setEnabled(_ isEnabled: Bool) throws {
            let kid = try options.withKeyManager { try $0.setEnabled(isEnabled, key: name) }
            let result: [String: JSONValue] = ["kid": .text(kid), "name": .text(name), "enabled": .flag(isEnabled)]
            try Output.show(result, asJSON: options.json) {
                Output.printable("\(isEnabled ? "Enabled" : "Disabled") key \(name) (\(kid)).")
            }
        }
    }

    /// The question before a change that can interrupt a site. Scripts are not asked.
    struct Prompt: ParsableArguments {
        @Flag(name: .shortAndLong, help: "Do not ask for confirmation on a terminal.")
        var yes: Bool = false

        func confirm(_ verb: String, _ key: NamedKey) throws {
            guard !yes, isatty(STDIN_FILENO) == 1 else { return }
            let lastUse = try key.options.withKeyManager { try ($0 as? AdminClient)?.deletion(ofKey: key.name).notice }
            if let lastUse { Output.note(lastUse) }
            try Confirmation(verb: verb.lowercased()).ask("\(verb) key \(key.name)?")
        }
    }

    struct Disable: ParsableCommand {
        static var configuration: CommandConfiguration {
            .init(abstract: "Block all use of a key until it is enabled.")
        }

        @OptionGroup var key: NamedKey
        @OptionGroup var prompt: Prompt

        func run() throws {
            try prompt.confirm("Disable", key)
            try key.setEnabled(false)
        }
    }

    struct Enable: ParsableCommand {
        static var configuration: CommandConfiguration { .init(abstract: "Enable a disabled key.") }

        @OptionGroup var key: NamedKey

        func run() throws { try key.setEnabled(true) }
    }

    struct Rotate: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Generate a key that takes over the name. The old key stays usable.",
                discussion: "Key references keep using the old key. Programs that select the key by label get the new"
                    + " one at their next start or reload, and then need a new certificate.")
        }

        @OptionGroup var key: NamedKey
        @OptionGroup var prompt: Prompt

        func run() throws {
            try prompt.confirm("Rotate", key)
            let view = try key.options.withKeyManager { $0.view(try $0.rotate(key: key.name)) }
            try Output.show(view, asJSON: key.options.json) { view.text }
            guard view.isPrivate, !key.options.json else { return }
            Output.note("the new key needs its own certificate: run `kmsctl cert renew` or `kmsctl cert request`")
        }
    }

    struct Revoke: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Permanently stop a key from signing and encrypting (kmsd and Fortanix DSM).",
                discussion: "The key can still verify and decrypt. This does not revoke its certificate at the CA.")
        }

        @OptionGroup var key: NamedKey
        @Flag(help: "Mark the key as compromised instead of deactivated.")
        var compromised: Bool = false
        @Flag(name: .shortAndLong, help: "Revoke without confirmation. Required if standard input is not a terminal.")
        var yes: Bool = false

        func validate() throws { if !yes { try Confirmation(verb: "revoke").requireTerminal() } }

        func run() throws {
            let client = try AdminClient.connect(key.options)
            defer { client.close() }
            let object = try client.key(key.name)
            if !yes { try Confirmation(verb: "revoke").ask("Revoke key \(key.name) permanently?") }
            try client.send(
                .post, client.path(of: object) + "/revoke",
                body: ["code": compromised ? "KeyCompromise" : "CessationOfOperation"],
                doing: "revoking \"\(key.name)\"")
            let view = client.view(try client.key(object.kid ?? key.name))
            try Output.show(view, asJSON: key.options.json) {
                Output.printable("Revoked key \(key.name). To replace it, run `kmsctl key rotate`.")
            }
        }
    }
}
