// SPDX-License-Identifier: Apache-2.0
import KMSChains
import KMSFleet
import OpenSSLCrypto

/// How a command's argument names a stored site.
package enum SiteMatch {
    case key
    /// The server name after which the key is named.
    case mainName
    case furtherName
    /// Only a wildcard covers the name. Only `site list` accepts that.
    case belowWildcard

    /// Returns nil for another site's name.
    ///
    /// - Parameter names: those of the certificate, and those that it will get.
    package init?(_ word: String, key: String, names: [String]) {
        let name = word.lowercased()
        if word == key {
            self = .key
        } else if names.contains(name) {
            self = name == Self.mainName(key: key, names: names) ? .mainName : .furtherName
        } else if [AlternativeName.dns(name)].notCovered(by: names.map { .dns($0) }).isEmpty {
            // A site keeps its first name after a wildcard has replaced that name in the certificate.
            self = key == HostName.keyName(for: name) ? .furtherName : .belowWildcard
        } else {
            return nil
        }
    }

    /// A CA can sort the names, so the first one may be another.
    fileprivate static func mainName(key: String, names: [String]) -> String {
        let namesakes = names.filter { (key + "-").hasPrefix(HostName.keyName(for: $0) + "-") }
        return namesakes.max { $0.count < $1.count } ?? names.first ?? key
    }
}

extension StoredSite {
    private var allNames: [String] { chain.names.map(\.text) + (record?.wantedNames ?? []) }

    package var mainName: String { SiteMatch.mainName(key: key, names: allNames) }

    package func match(_ word: String) -> SiteMatch? { SiteMatch(word, key: key, names: allNames) }

    /// Whether this is one of its server names.
    package func isCalled(_ name: String) -> Bool {
        switch match(name) {
        case .mainName, .furtherName: true
        case .key: hasName(name)
        case .belowWildcard, nil: false
        }
    }
}
