// SPDX-License-Identifier: Apache-2.0
package import KMSSupport

/// The credentials of a process's slots. A PIN that is known to belong to one KMS goes to no other.
package final class CredentialOwners: Sendable {
    private struct Owner: Sendable {
        let label: String
        let configured: Secret?
        let accepted: RenewedCredential
        /// A cloud's IAM issues a credential for all its regions and vaults, so a login shows no owner.
        let usesCloudIAM: Bool

        func has(_ credential: Secret) -> Bool {
            configured?.equals(credential) == true || (!usesCloudIAM && accepted.equals(credential))
        }
    }

    private let owners: Locked<[Owner]> = Locked([])

    package init() {}

    package func add(_ slot: Configuration.Slot, _ accepted: RenewedCredential) {
        let owner = Owner(
            label: slot.label, configured: slot.apiKey, accepted: accepted,
            usesCloudIAM: BackendTable.kind(slot.backend).usesCloudIAM)
        owners.withLock { $0.append(owner) }
    }

    /// Fails if the credential belongs only to slots with other endpoints.
    package func check(_ credential: Secret, for recipient: RenewedCredential) throws(CredentialError) {
        let holders = owners.withLock { $0 }.filter { $0.has(credential) }
        guard let first = holders.first,
            !holders.contains(where: { recipient.endpoints.allSatisfy($0.accepted.endpoints.contains) })
        else { return }
        throw CredentialError(
            "the PIN is the credential of slot \"\(first.label)\", so it is not sent to"
                + " \(recipient.endpoints.joined(separator: ", ")); give each slot its own api_key")
    }
}
