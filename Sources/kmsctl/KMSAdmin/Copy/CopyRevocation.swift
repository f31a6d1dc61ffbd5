// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSModel

/// Stops the copies of compromised keys. Other revocations stay in the source, because an operator may only be retiring
/// that KMS.
struct CopyRevocation {
    private let destination: any CopyDestination
    private let isDryRun: Bool
    /// All versions of the destination's private keys, by their public keys, once a compromised key has needed them.
    private var privateKeys: [[UInt8]?: [Sobject]]?

    init(in destination: any CopyDestination, isDryRun: Bool) {
        (self.destination, self.isDryRun) = (destination, isDryRun)
    }

    /// Returns nil if the key has no copy.
    mutating func revokeCopies(of key: Sobject) throws -> KeyTransfer.Outcome? {
        guard !destination.isGroupMissing else { return nil }
        if privateKeys == nil {
            destination.kms.forgetResponses()
            privateKeys = Dictionary(
                grouping: try destination.kms.inventory().filter(\.isPrivateKey), by: \.publicKeyInfo)
        }
        guard let copies = privateKeys?[key.publicKeyInfo]?.filter(destination.needsRevocation) else { return nil }
        guard !copies.isEmpty else {
            return KeyTransfer.Outcome(.present, "it is compromised, and its copy is stopped")
        }
        let detail = "it is compromised, and its copy is \(Output.firstFew(copies.map(\.keyID.text)))"
        guard !isDryRun else { return KeyTransfer.Outcome(.wouldRevoke, detail) }
        do {
            try copies.forEach(destination.revoke)
        } catch var failure as CommandFailure {
            failure.message = "\(detail), which was not revoked: \(failure.message)"
            throw failure
        }
        return KeyTransfer.Outcome(.revoked, detail)
    }
}
