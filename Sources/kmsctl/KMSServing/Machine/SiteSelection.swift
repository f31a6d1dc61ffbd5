// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains

extension [InstalledSite] {
    /// The certificates that a command means by this name. There are two if the site has an RSA and an EC key.
    package func certificates(named name: String) throws -> [InstalledSite] {
        let found = try filter { $0.key != nil }.named([name], what: "site with a key in the KMS")
        let exact = found.filter { $0.name == name }
        return exact.count == 1 ? exact : found
    }

    /// The sites that `--site` selects, by server name, by their own name, or by a name in their certificate.
    package func named(_ names: [String], what: String, hint: String = "") throws -> [InstalledSite] {
        // Reading every certificate takes much longer.
        if let found = try? selected(by: names, what: what, names: { [$0.name] + $0.hosts }) { return found }
        return try selected(by: names, what: what, hint: hint) { site in
            [site.name] + site.hosts + ((try? CertificateChain(file: site.certificateFile))?.names.map(\.text) ?? [])
        }
    }
}

extension Array {
    /// The elements that `--site` selects. Without names, these are all.
    package func selected(by wanted: [String], what: String, hint: String = "", names: (Element) -> [String]) throws
        -> [Element]
    {
        guard !wanted.isEmpty else { return self }
        let (known, wanted) = (Set(flatMap(names).map { $0.lowercased() }), Set(wanted.map { $0.lowercased() }))
        if let unknown = wanted.subtracting(known).min() {
            // A site's own name repeats its first server name in another spelling.
            let listed = known.subtracting(known.filter { $0.contains(".") }.map(HostName.keyName))
            throw CommandFailure(
                .notFound, "no \(what) has the name \"\(unknown)\"",
                remedy: known.isEmpty
                    ? "There is none. Check --nginx-conf.\(hint)"
                    : "Known names: \(Output.firstFew(listed.sorted())).\(hint)")
        }
        return filter { names($0).contains { wanted.contains($0.lowercased()) } }
    }
}

extension CommandFailure {
    package static func ambiguity(of name: String, among selectors: [String]) -> CommandFailure {
        CommandFailure(
            .input, "\(name) has several certificates",
            remedy: "Specify one of these instead: \(Output.firstFew(selectors)).")
    }
}
