// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains

struct CertificateRollback: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "rollback", abstract: "Make an earlier certificate of a key current again.",
            discussion:
                "The default is the previous certificate. With --site, it is deployed immediately. Other servers install it at their next run."
        )
    }

    @OptionGroup var options: ConnectionOptions
    @OptionGroup var choice: CertificateChoice
    @OptionGroup var downgrade: DowngradeOption
    @OptionGroup var directory: StateOption

    func run() throws {
        let subject = try choice.subject(for: .change, options, state: directory.state)
        let name = subject.key
        let store = subject.store
        if store.isRemote { try store.checkWritable() }

        let (chain, isChanged) = try subject.withKMS(.change) { kms in
            let (old, current) = (
                try choice.chain(of: subject, kms, defaultsToPrevious: true), try store.read(name, kms)
            )
            guard old.der != current?.der else { return (old, false) }
            let rules = try CertificateRules().forClient(current?.isOnlyForClients == true)
            func refusal(_ reason: String, or alternative: String = "run `kmsctl cert renew --force`") -> CommandFailure
            {
                CommandFailure(
                    .refused, "cannot return to serial \(old.serial): \(reason)",
                    remedy: "Select another one with --serial, or \(alternative).")
            }
            if let flaw = Replacement(of: nil, by: old, rules: rules).flaw, flaw.cause != .unsupported {
                throw refusal(flaw.message)
            }
            if old.isPlaceholder { throw refusal("it is a placeholder, which no client accepts") }
            if try subject.isRevoked(old) || current?.listsAsRevoked(old) == true { throw refusal("it is revoked") }
            if let theft = current?.notes.site?.compromise,
                try kms.digests(ofKey: name, through: theft.publicKey).contains(old.publicKeyDigest)
            {
                throw refusal("its key is compromised", or: "finish `kmsctl site rotate --compromised`")
            }
            let keyName: String = old.keyName ?? name
            guard let key = try kms.version(ofKey: keyName, for: old), key.canSign else {
                throw refusal(
                    "its key is not an active version of \"\(keyName)\"",
                    or: "serve it with its own key; `kmsctl cert export` prints it")
            }
            var chain: CertificateChain = old
            chain.notes.isRestored = true
            do {
                chain = try rules.admit(chain, replacing: current, allowsDowngrade: downgrade.allowDowngrade)
            } catch let failure as CommandFailure {
                throw refusal(failure.message, or: "add --allow-downgrade")
            }
            (chain.notes.isRestored, chain.notes.predecessor) = (true, old.notes.predecessor)
            var warning: String?
            if let current, key.origin == .external, !current.isFor(key) {
                let canUndo: Bool = try !subject.isRevoked(current) && !current.listsAsRevoked(current)
                warning =
                    "warning: the site returns to an imported key, and another program may have revoked its certificate."
                    + (canUndo ? " To undo that, repeat this command with --serial \(current.serial)" : "")
            }
            try store.write(chain, name: keyName, key: key, kms)
            if let warning { Output.note(warning) }
            return (chain, true)
        }
        try Output.show(
            CertificateView(chain, key: name, event: isChanged ? "restored" : "unchanged"), changed: isChanged,
            asJSON: options.json
        ) {
            Output.printable(
                "\(name): the stored certificate is \(isChanged ? "now" : "already") \(chain.summary)."
                    + (subject.isServedHere ? "" : " Each server installs it at its next sync.")
            )
        }
        try subject.deploy(allowsDowngrade: downgrade.allowDowngrade)
    }
}
