// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import Glibc
import KMSAdmin
import KMSBackend
import KMSRenewal
import KMSSites

/// The commands that change whether and as what a key is used.
extension KeyCommand {
    struct NamedKey: ParsableArguments {
        @OptionGroup var options: ConnectionOptions
        @Argument(help: "Name or key ID (kid) of the key.")
        var name: String

        func withKMS<Value>(_ effect: Need.Effect, _ body: (any KeyManager) throws -> Value) throws -> Value {
            try NameLookup(for: .read, options).changing([name]) { try options.withKeyManager(effect, body) }
        }
    }

    /// The question before a change that can interrupt a site. Scripts are not asked.
    struct Prompt: ParsableArguments {
        @Flag(name: .shortAndLong, help: "Do not ask for confirmation on a terminal.")
        var yes: Bool = false

        var isShown: Bool { !yes && isatty(STDIN_FILENO) == 1 }

        func confirm(_ verb: String, _ keys: [KeyTarget], in kms: any KeyManager) throws {
            guard isShown else { return }
            for key in keys {
                if let lastUse = try (kms as? AdminClient)?.usageNotice(of: key) { Output.note(lastUse) }
            }
            try Confirmation(verb: verb.lowercased()).ask("\(verb) key \(keys.map(\.name).joined(separator: ", "))?")
        }
    }

    struct Disable: ParsableCommand {
        static var configuration: CommandConfiguration {
            .init(abstract: "Block the use of a key until it is enabled. Lists the versions that stay usable.")
        }

        @OptionGroup var key: NamedKey
        @OptionGroup var versions: VersionsOption
        @OptionGroup var prompt: Prompt

        func run() throws {
            try key.withKMS(.stop) { kms in
                try versions.run(.disable, keys: [key.name], in: kms, key.options) { keys in
                    if !key.options.json || prompt.isShown { kms.noteServers(of: keys) }
                    try prompt.confirm("Disable", keys, in: kms)
                }
            }
        }
    }

    struct Enable: ParsableCommand {
        static var configuration: CommandConfiguration { .init(abstract: "Enable a disabled key.") }

        @OptionGroup var key: NamedKey
        @OptionGroup var versions: VersionsOption

        func run() throws {
            try key.withKMS(.change) {
                try versions.run(.enable, keys: [key.name], in: $0, key.options)
            }
        }
    }

    struct Rotate: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Generate a key that takes over the name. The old key stays usable.",
                discussion:
                    "IDs and key references stay with the old key. Programs that select the key by label get the"
                    + " new one at their next start or reload. Our engine and provider keep to the version that matches"
                    + " the program's certificate.")
        }

        @OptionGroup var key: NamedKey
        @OptionGroup var prompt: Prompt

        private static var engineWarning: String {
            "warning: a server that loads this key by label with libp11's engine, instead of ours, needs the new certificate before its next start or reload"
        }

        func run() throws {
            let (view, steps) = try key.withKMS(.change) { kms -> (KeyView, String?) in
                try kms.refuseRenewerRecord(named: key.name)
                if prompt.isShown {
                    let target = KeyTarget(id: try kms.key(key.name).keyID.text, name: key.name)
                    Output.noteOnce(Self.engineWarning)
                    try prompt.confirm("Rotate", [target], in: kms)
                }
                let type = KeyTypeRule.typeAfterImport(ofSite: key.name, in: kms)
                let view = kms.viewWithSite(try kms.rotate(key: key.name, to: type, keepsExport: true))
                let needsAdvice: Bool = view.isPrivate && !key.options.json
                return (view, needsAdvice ? kms.stepsAfterRotation(ofKey: view.name ?? key.name) : nil)
            }
            try Output.show(view, changed: true, asJSON: key.options.json) { view.text }
            guard view.isPrivate, !key.options.json else { return }
            Output.note(
                steps
                    ?? "the new key needs its own certificate: run `kmsctl cert renew` or `kmsctl cert request`. An adopted site with renewal needs no further step"
            )
            Output.noteOnce(Self.engineWarning)
        }
    }

    struct Revoke: ParsableCommand {
        static var configuration: CommandConfiguration {
            CommandConfiguration(
                abstract: "Permanently stop a key from signing and encrypting.",
                discussion: """
                    The key can still verify and decrypt. This does not revoke its certificate at the CA. It needs kmsd or \
                    Fortanix DSM. With OpenBao and Vault, NAME/VERSION stops an old version and all before it.
                    """)
        }

        @OptionGroup var key: NamedKey
        @OptionGroup var versions: VersionsOption
        @Flag(help: "Mark the key as compromised instead of deactivated, even if web servers use it.")
        var compromised: Bool = false
        @Flag(help: "Revoke a key although web servers use it, or might.")
        var force: Bool = false
        @Flag(name: .shortAndLong, help: "Revoke without confirmation. Required if standard input is not a terminal.")
        var yes: Bool = false

        func validate() throws { if !yes { try Confirmation(verb: "revoke").requireTerminal() } }

        func run() throws { try NameLookup(for: .read, key.options).changing([key.name], revoke) }

        private func revoke() throws {
            let client = try key.options.connect(for: .keys(.stop))
            defer { client.close() }
            let change = KeyChange.revoke(isCompromised: compromised)
            try versions.run(change, keys: [key.name], in: client, key.options) { keys in
                try client.permit(.keyRevocation, of: keys, isForced: compromised || force)
                if !yes || !key.options.json {
                    // A failed lookup must not hold up a revocation.
                    keys.compactMap { try? (client as? AdminClient)?.usageNotice(of: $0) }.forEach(Output.note)
                }
                let names = keys.map(\.name).joined(separator: ", ")
                if !yes { try Confirmation(verb: "revoke").ask("Revoke key \(names) permanently?") }
            }
        }
    }
}
