import ArgumentParser
import KMSMaintenance
import KMSStore
import KMSSupport

/// Where the master key of a data directory is.
struct MasterKeyOptions: ParsableArguments {
    @Option(
        help:
            "Master key file. Default: KMSD_MASTER_KEY if set, otherwise kmsd's own key in /var/lib/kmsd-key or DIR-key."
    )
    var masterKeyFile: String?

    @Option(help: "File containing the master key passphrase. Default: KMSD_PASSPHRASE if set, otherwise a prompt.")
    var passphraseFile: String?

    func source(prompts: Bool = true) -> MasterKeySource {
        // Taken out of the environment at once, also when they are not needed.
        let passphrase = SecretVariable.take("KMSD_PASSPHRASE")
        return MasterKeySource(file: masterKeyFile, variable: SecretVariable.take("KMSD_MASTER_KEY")) {
            [passphraseFile] in
            if let passphraseFile {
                return try SecretFile.readings(passphraseFile, what: "passphrase", tell: Output.complain)
            }
            if let passphrase { return [passphrase] }
            guard prompts, let answer = Terminal.askSecret("Passphrase of the master key: "), !answer.isEmpty else {
                throw StartError(
                    "the master key is protected by a passphrase; provide it with --passphrase-file FILE, "
                        + "in KMSD_PASSPHRASE or at a terminal", .noInput)
            }
            return [answer]
        }
    }
}

/// How a new master key is kept: `--master-key` of init, `--new-master-key` of rotate-master-key.
enum MasterKeyKind: String, ExpressibleByArgument, CaseIterable, Sendable {
    case file, environment, passphrase

    /// - Parameters:
    ///   - option: that asked for this kind.
    ///   - variable: that the key is in, for `environment`.
    ///   - passphraseFile: option and value.
    ///   - passphraseVariable: in the place of that file.
    func make(
        option: String, variable: String, passphraseFile: (option: String, path: String?), passphraseVariable: String
    ) throws -> NewMasterKey {
        guard self == .passphrase || passphraseFile.path == nil else {
            throw StartError(
                "\(passphraseFile.option) does not apply to a master key of type \(rawValue); "
                    + "add \(option) passphrase, or leave it out", .usage)
        }
        switch self {
        case .file: return .file
        case .environment:
            guard let digits = SecretVariable.take(variable) else {
                throw StartError(
                    "\(variable) is not set; it must contain the master key: 64 hexadecimal digits, "
                        + "as printed by openssl rand -hex 32",
                    .noInput)
            }
            return .variable(digits, name: variable)
        case .passphrase:
            if let path = passphraseFile.path { return .passphrase(try NewSecret.file(path, what: "passphrase")) }
            if let passphrase = SecretVariable.take(passphraseVariable) { return .passphrase(passphrase) }
            guard let first = Terminal.askSecret("New passphrase of the master key: "),
                let second = Terminal.askSecret("Repeat it: ")
            else {
                throw StartError(
                    "no passphrase was given; provide it with \(passphraseFile.option) FILE, "
                        + "in \(passphraseVariable) or at a terminal", .noInput)
            }
            guard first.equals(second) else { throw StartError("the two passphrases differ; try again", .usage) }
            return .passphrase(first)
        }
    }
}
