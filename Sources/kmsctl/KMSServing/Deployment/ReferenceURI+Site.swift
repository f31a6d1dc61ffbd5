import CommandSupport
// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSAdmin
import KMSChains
import OpenSSLCrypto

extension ReferenceURI {
    /// Nil if the reference has no public key.
    package func isFor(_ chain: CertificateChain) -> Bool? {
        publicKey.map {
            $0 == chain.publicKeyInfo || (try? PublicKey.normalized($0, in: ToolContext.get())) == chain.publicKeyInfo
        }
    }

    /// The key's name without a version, as in `www/2` or `www (rotated at …)`.
    ///
    /// - Parameter expected: the name that the file's name suggests.
    package func keyName(expected: String?) -> String? {
        guard let name else { return nil }
        if let expected, name.hasPrefix(expected + "/") { return expected }
        if let suffix = name.firstRange(of: Sobject.rotationMark) { return String(name[..<suffix.lowerBound]) }
        guard let slash = name.lastIndex(of: "/"), Self.isVersion(name[slash...].dropFirst()) else { return name }
        return ContinuedKey.firstName(of: String(name[..<slash]))
    }

    /// Azure's versions are 32 hexadecimal digits, and the others are numbers.
    private static func isVersion(_ text: Substring) -> Bool {
        UInt(text) != nil || (text.count == 32 && text.allSatisfy(\.isHexDigit))
    }
}
