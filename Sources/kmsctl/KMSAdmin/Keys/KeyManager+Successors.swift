// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSChains
import KMSClient
import KMSModel
import OpenSSLCrypto

/// A site's next key. Where a cloud has no fitting version, a key with another name takes its place.
extension KeyManager {
    /// The keys that rotations have generated under other names, the oldest first.
    func successors(ofKey name: String) throws -> [Sobject] {
        guard !storesChains || !remedies.offersRotation else { return [] }
        do {
            guard let next = try existing(Self.successorName(of: self.name(of: key(name)))) else { return [] }
            return try [next] + successors(ofKey: self.name(of: next))
        } catch let failure as CommandFailure where failure.isRefusal && remedies.offersRotation {
            // A policy can name single keys, and these KMSs need no other key for a rotation.
            return []
        }
    }

    /// The newest of those.
    package func successor(ofKey name: String) throws -> Sobject? { try successors(ofKey: name).last }

    /// The name of a successor that an interrupted rotation has left without a certificate. A rollback leaves none.
    package func pendingSuccessor(ofKey name: String, _ chain: CertificateChain?) throws -> String? {
        guard let next = try successor(ofKey: name), chain?.history.contains(where: { $0.isFor(next) }) != true else {
            return nil
        }
        return self.name(of: next)
    }

    /// Generates the key of the site's next certificate.
    ///
    /// - Parameter type: nil for that of the newest key.
    package func replace(key name: String, as type: TLSKeyType?) throws -> Sobject {
        let successor = try successor(ofKey: name)
        let newest = try successor ?? key(name)
        if remedies.offersRotation, storesChains || (successor == nil && type.map(newest.has) != false) {
            return try rotate(key: name, to: type, keepsExport: true)
        }
        var request = type?.material ?? SobjectRequest(like: newest)
        request.name = Self.successorName(of: self.name(of: newest))
        request.groupID = newest.groupID
        request.keyOps = siteKeyOperations
        return try generate(request)
    }

    /// It follows from the replaced key's name, so that a repeat finds it, also if that key is disabled.
    private static func successorName(of name: String) -> String {
        guard let mark = name.ranges(of: "-rotation-").last, let number = UInt32(name[mark.upperBound...]) else {
            return name + "-rotation-1"
        }
        return "\(name[..<mark.upperBound])\(Int(number) + 1)"
    }
}

extension SobjectRequest {
    /// Some KMSs hide the public key of a disabled key, so this reads only the attributes.
    fileprivate init(like key: Sobject) {
        self.init()
        objType = key.objType
        ellipticCurve = key.ellipticCurve
        if key.objType != .ec { keySize = key.keySize }
    }
}
