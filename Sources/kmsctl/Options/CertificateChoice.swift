// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSChains

/// Selects one of a key's certificates.
struct CertificateChoice: ParsableArguments {
    @Argument(help: "Name of the private key.")
    var key: String
    @Option(help: ArgumentHelp("Serial number of the certificate, as `kmsctl cert list` shows it.", valueName: "hex"))
    var serial: String?
    @Flag(help: "Select the certificate before the current one.")
    var previous: Bool = false
    @OptionGroup var place: ChainFileOption

    var store: ChainStore { ChainStore(file: place.chainFile) }

    func validate() throws {
        guard serial == nil || !previous else { throw ValidationError("Specify either --serial or --previous.") }
    }

    func chain(_ kms: any KeyManager, defaultsToPrevious: Bool = false) throws -> CertificateChain {
        guard serial != nil || previous || defaultsToPrevious else { return try store.current(key, kms) }
        let (all, current) = (try store.history(key, kms), try store.read(key, kms))
        let wanted = serial?.uppercased().filter { $0 != ":" }.drop { $0 == "0" }
        guard serial != nil || defaultsToPrevious || current?.notes.isRestored != true else {
            throw CommandFailure(
                .input, "--previous is ambiguous after a rollback",
                remedy: "Use --serial; see `kmsctl cert list \(key.shellWord)`.")
        }
        let earlier =
            all.filter { $0.fingerprint == current?.notes.predecessor }
            + all.drop { current != nil && $0.der != current?.der }.dropFirst()
        let matches = ([current].compactMap(\.self) + all).filter { $0.serial.drop { $0 == "0" } == wanted }
        if let found = (serial == nil ? earlier : matches).first { return found }
        if all.isEmpty { _ = try store.current(key, kms) }
        throw CommandFailure(
            .notFound,
            "\"\(key)\" has no " + (serial == nil ? "earlier certificate" : "certificate with that serial number"),
            remedy: "See `kmsctl cert list \(key.shellWord)`. To restore a file, use `kmsctl cert import --replace`.")
    }
}
