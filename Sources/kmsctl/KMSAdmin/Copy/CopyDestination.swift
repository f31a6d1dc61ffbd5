// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// The KMS into which `kmsctl key copy` writes.
package protocol CopyDestination: AnyObject {
    var kms: any KeyManager { get }

    /// Whether a dry run has not created the group, so that nothing can be listed.
    var isGroupMissing: Bool { get }

    /// Whether certificates are independent objects, and not parts of their keys.
    var hasCertificateObjects: Bool { get }

    /// The object that already has this name.
    func object(named name: String) throws -> Sobject?

    /// Fails if the KMS cannot store such an object. It sends no request.
    func check(_ request: SobjectRequest) throws

    /// Tests as much of `create` as is possible without the value. It stores no object.
    func prepare(_ request: SobjectRequest) throws

    /// Runs a test with a copy. Returns nil if using the copy needs approval.
    func test(_ body: () throws -> Bool?) throws -> Bool?

    /// - Parameter isSecret: the value must travel wrapped.
    func create(_ request: SobjectRequest, value: Secret, isSecret: Bool) throws -> Sobject

    /// Fails if the KMS cannot give this key a further version. It sends no request.
    func checkNewVersion(of key: Sobject, like original: Sobject) throws

    /// Imports a private key that takes over the name of `key`, which stays usable.
    func createVersion(of key: Sobject, _ request: SobjectRequest, value: Secret) throws -> Sobject

    /// Whether `revoke` would change this version.
    func needsRevocation(_ key: Sobject) -> Bool

    /// Stops one version of a compromised key.
    func revoke(_ key: Sobject) throws

    /// Whether a symmetric key has this value; nil if the KMS cannot prove it.
    func matches(_ key: Sobject, value: Secret) throws -> Bool?
}

extension CopyDestination {
    package var isGroupMissing: Bool { false }

    /// Compares an HMAC of the KMS with a local one. AWS and Google tie the hash to the key's size.
    func matchesHMAC(_ value: Secret, compute: ([UInt8], HashAlgorithm) throws -> [UInt8]) throws -> Bool {
        let hash = [HashAlgorithm.sha1, .sha224, .sha384, .sha512].first { $0.length == value.count } ?? .sha256
        let context = try ToolContext.get()
        let message = try Random.bytes(32, in: context)
        return try compute(message, hash)
            == MessageAuthentication.code(message, .hmac(hash), keyType: .hmac, key: value, in: context)
    }
}
