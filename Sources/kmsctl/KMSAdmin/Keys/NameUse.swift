// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSChains

/// What has the name under which a key is to be imported.
package enum NameUse {
    case free
    case sameKey(Sobject)
    /// Another key has it, or a deleted one.
    case otherKey
    /// A key has it whose disabled versions do not show their public keys.
    case disabledKey
}

extension KeyManager {
    package func use(ofName name: String, for chain: CertificateChain) throws -> NameUse {
        guard try existing(name) != nil else { return .free }
        return try version(ofKey: name, for: chain).map(NameUse.sameKey) ?? .otherKey
    }

    package func testImport(_ request: SobjectRequest) throws {}

    package func name(of key: Sobject) -> String { key.originalName }

    /// The key of a stored chain. Its notes can name another key than the site's.
    package func key(for chain: CertificateChain, ofSite name: String) throws -> (name: String, key: Sobject) {
        let wanted: String = chain.keyName ?? name
        for candidate in wanted == name ? [name] : [wanted, name] {
            if let key = try version(ofKey: candidate, for: chain) { return (candidate, key) }
        }
        _ = try key(wanted)
        throw CommandFailure(
            .data,
            "the KMS does not show the certificate's key: \"\(wanted)\" has no version for serial \(chain.serial)",
            remedy:
                "Check the key's name and the chain. If that version was disabled or deleted, or the name has moved to another key, obtain a new certificate."
        )
    }
}
