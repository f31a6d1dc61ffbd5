// SPDX-License-Identifier: Apache-2.0
package import KMSSupport

/// The credentials of a process's slots. A PIN that is known to belong to one KMS goes to no other.
package final class CredentialOwners: Sendable {
    private struct Owner: Sendable {
        /// It completes "the PIN is".
        let title: String
        let endpoints: [String]
        let configured: Secret?
        var accepted: RenewedCredential?

        func has(_ credential: Secret) -> Bool {
            configured?.equals(credential) == true || accepted?.equals(credential) == true
        }
    }

    private let owners: Locked<[Owner]> = Locked([])

    package init() {}

    package func add(_ slot: Configuration.Slot, _ accepted: RenewedCredential) {
        // A cloud's IAM issues a credential for all its regions and vaults, so a login shows no owner.
        let usesCloudIAM = BackendTable.kind(slot.backend).usesCloudIAM
        let own = Owner(
            title: "the credential of slot \"\(slot.label)\"", endpoints: slot.endpoints, configured: slot.apiKey,
            accepted: usesCloudIAM ? nil : accepted)
        let other = slot.withheldCredential.map {
            Owner(
                title: "configured for \($0.endpoints.joined(separator: ", "))", endpoints: $0.endpoints,
                configured: $0.secret)
        }
        owners.withLock { $0 += [own, other].compactMap(\.self) }
    }

    /// Fails if the credential belongs only to slots with other endpoints.
    package func check(_ credential: Secret, for recipient: RenewedCredential) throws(CredentialError) {
        let holders = owners.withLock { $0 }.filter { $0.has(credential) }
        guard let first = holders.first,
            !holders.contains(where: { recipient.endpoints.allSatisfy($0.endpoints.contains) })
        else { return }
        throw CredentialError(
            "the PIN is \(first.title), so it is not sent to"
                + " \(recipient.endpoints.joined(separator: ", ")); use a credential of that KMS")
    }
}
