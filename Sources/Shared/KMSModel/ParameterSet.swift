// SPDX-License-Identifier: Apache-2.0

/// A variant of an algorithm whose public key is a fixed number of bytes, and whose private key follows from a seed.
/// A key's type and size in bits identify it.
package struct ParameterSet: Sendable, Equatable {
    package let family: KeyFamily
    /// NIST's name, which OpenSSL also uses.
    package let name: String
    /// The object identifier of its keys and signatures.
    package let oid: String
    package let seedLength: Int
    package let publicKeyLength: Int
    package let signatureLength: Int
    package let expandedKeyLength: Int
    /// This XOF of the seed and the suffix begins with 32 bytes that the public key and the expanded key contain.
    package let seedHash: String
    package let seedSuffix: [UInt8]
    /// The first version of OpenSSL that implements it.
    package let openSSL: String

    package var bits: Int { publicKeyLength * 8 }

    package static var all: [ParameterSet] { KeyFamily.allCases.flatMap(\.row.parameterSets) }

    package static func of(_ type: ObjectType?, bits: Int?) -> ParameterSet? {
        type.flatMap { KeyFamily($0, nil) }?.row.parameterSets.first { $0.bits == bits }
    }
}
