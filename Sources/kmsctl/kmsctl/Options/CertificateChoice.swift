// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSChains

/// Selects one of a key's certificates.
struct CertificateChoice: ParsableArguments {
    @Argument(help: "Name of the private key, or a site's domain.")
    var key: String?
    @OptionGroup var site: CertificateSiteOption
    @Option(help: ArgumentHelp("Serial number of the certificate, as `kmsctl cert list` shows it.", valueName: "hex"))
    var serial: String?
    @Flag(help: "Select the certificate before the current one.")
    var previous: Bool = false
    @OptionGroup var place: ChainFileOption

    func subject(for effect: Need.Effect, _ options: ConnectionOptions, state: String? = nil, needsCA: Bool = false)
        throws -> CertificateSubject
    {
        try CertificateSubject(
            for: effect, key: key, site, chainFile: place.chainFile, state: state, options, needsCA: needsCA)
    }

    func validate() throws {
        try site.validate(key: key)
        guard serial == nil || !previous else { throw ValidationError("Specify either --serial or --previous.") }
    }

    func chain(of subject: CertificateSubject, _ kms: any KeyManager, defaultsToPrevious: Bool = false) throws
        -> CertificateChain
    {
        let key = subject.key
        let store = subject.source
        guard serial != nil || previous || defaultsToPrevious else { return try subject.currentChain(kms) }
        if let serial, let found = try store.chain(serial: serial, key, kms) { return found }
        let (all, current) = (try store.history(key, kms), try store.read(key, kms))
        guard serial != nil || defaultsToPrevious || current?.notes.isRestored != true else {
            throw CommandFailure(
                .input, "--previous is ambiguous after a rollback",
                remedy: "Use --serial; see `kmsctl cert list \(subject.selector)`.")
        }
        let earlier =
            all.filter { $0.fingerprint == current?.notes.predecessor }
            + all.drop { current != nil && $0.der != current?.der }.dropFirst().filter { !$0.isPlaceholder }
        if serial == nil, let found = earlier.first { return found }
        if all.isEmpty { _ = try store.current(key, kms) }
        let restoration = defaultsToPrevious ? " To restore a file, use `kmsctl cert import --replace`." : ""
        throw CommandFailure(
            .notFound,
            "\"\(key)\" has no " + (serial == nil ? "earlier certificate" : "certificate with that serial number"),
            remedy: "See `kmsctl cert list \(subject.selector)`." + restoration)
    }
}
