// SPDX-License-Identifier: Apache-2.0
import Glibc
import KMSChains
import OpenSSLCrypto

extension [NginxSite] {
    /// Those of a certificate's names that no `server_name` of these blocks can match. A regular expression may match any.
    package func unused(of names: [AlternativeName]) -> [AlternativeName] {
        let blocks = filter(\.acceptsTLS)
        let patterns = blocks.flatMap(\.patterns).map { $0.lowercased() }
        guard !patterns.contains(where: { $0.hasPrefix("~") }) else { return [] }
        let wildcards = patterns.map { $0.hasPrefix(".") ? "*" + $0 : $0 }.filter { $0.contains("*") }
        let hosts = blocks.flatMap(\.names).map(\.text)
        let needed = Set(hosts + patterns + hosts.map { "*" + $0.drop { $0 != "." } })
        return names.filter { name in
            !needed.contains(name.text) && !wildcards.contains { fnmatch($0, name.text, 0) == 0 }
        }
    }
}
