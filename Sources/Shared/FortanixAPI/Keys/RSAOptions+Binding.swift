// SPDX-License-Identifier: Apache-2.0
package import KMSModel

extension RSAOptions {
    /// The signature policy, if it allows only one padding.
    package var binding: AlgorithmBinding? {
        get {
            guard signaturePolicy?.count == 1, let padding = signaturePolicy?.first?.padding else { return nil }
            if padding.isRaw { return .rawPKCS1 }
            return AlgorithmBinding(
                padding.name == "PSS" ? .pss : .pkcs1, padding.hash.flatMap(HashAlgorithm.init(rawValue:)))
        }
        set {
            guard let newValue, newValue.signingAlgorithm != nil else { return }
            signaturePolicy = [
                Policy(padding: Padding(newValue.scheme == .pss ? "PSS" : "PKCS1_V15", hash: newValue.hash))
            ]
            signaturePolicy?[0].padding?.isRaw = newValue == .rawPKCS1
        }
    }
}
