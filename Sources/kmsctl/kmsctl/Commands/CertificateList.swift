// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSAdmin
import KMSChains

struct CertificateList: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(commandName: "list", abstract: "List the current and the earlier certificates of a key.")
    }

    @OptionGroup var options: ConnectionOptions
    @Argument(help: "Name of the private key, or a site's domain.")
    var key: String?
    @OptionGroup var site: CertificateSiteOption
    @OptionGroup var place: ChainFileOption
    @OptionGroup var directory: StateOption

    func validate() throws { try site.validate(key: key) }

    func run() throws {
        let subjects = try CertificateSubject.all(
            for: .read, key: key, site, chainFile: place.chainFile, state: directory.state, options)
        let listings = try subjects.map(listing)
        try Output.show(listings.flatMap(\.views), asJSON: options.json) {
            guard subjects.count > 1 else { return listings.map(\.text).joined() }
            return zip(subjects, listings).map { Output.printable($0.key) + ":\n" + $1.text }.joined(separator: "\n\n")
        }
    }

    private func listing(of subject: CertificateSubject) throws -> (views: [CertificateView], text: String) {
        let key = subject.key
        let store = subject.source
        let local = try store.readFile().map { (ChainStore.distinct($0.history), Optional($0)) }
        let (all, current) =
            try local
            ?? subject.withKMS(.read) { kms in
                let all = try store.history(key, kms)
                let last = try all.isEmpty ? store.current(key, kms) : store.read(key, kms)
                return (all, last.flatMap { subject.isOutdated($0, kms) ? nil : $0 })
            }
        var table = Table("SERIAL", "STATE", "EXPIRES", "NAMES", "ISSUER")
        let views = try all.filter { !$0.isPlaceholder || $0.der == current?.der }.map { chain in
            var view = CertificateView(chain, key: key)
            view.current = chain.der == current?.der
            view.revoked = try subject.isRevoked(chain) ? true : nil
            let status = (view.current == true ? "current" : "inactive") + (view.revoked == true ? ", revoked" : "")
            table.add(view.serial, status, view.not_after, chain.names.text, view.issuer)
            return view
        }
        return (views, table.text(empty: ""))
    }
}
