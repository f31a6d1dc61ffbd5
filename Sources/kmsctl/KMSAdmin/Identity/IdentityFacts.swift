// SPDX-License-Identifier: Apache-2.0

/// The credentials that a command could use at the KMS that it has chosen. It has no secrets.
package struct IdentityFacts {
    /// Where the address of the KMS comes from.
    package enum Address: CaseIterable { case configuration, variable, option }

    /// The slot that the address belongs to.
    package enum Slot: CaseIterable {
        /// The address belongs to no slot, or to another one than --slot names.
        case none
        /// The variables of `bao` or `vault` describe the slot.
        case administrator
        /// It logs in with a role of `kmsctl server add`, which can only sign.
        case webServerRole
        /// It logs in to OpenBao or Vault with any other role.
        case otherRole
        /// It has an API key for kmsd or DSM.
        case fortanix
        case other
    }

    /// An administrator's token for OpenBao or Vault. It is read only for a slot with a role.
    package enum Token: CaseIterable { case none, forOtherAddress, forNodeOfSlot }

    /// The renewers of this machine.
    package enum Renewer: CaseIterable {
        case none, ofOtherGroup
        /// One has the slot's cluster and group.
        case ofSlot
        /// One renews the site that the command names.
        case ofSite
    }

    package var hasKeyFile: Bool = false
    package var namesSlot: Bool = false
    package var address: Address = .configuration
    /// Whether FORTANIX_API_KEY is set, and belongs to this KMS.
    package var hasKeyVariable: Bool = false
    package var hasLogin: Bool = false
    package var slot: Slot = .none
    package var token: Token = .none
    package var renewer: Renewer = .none

    package init() {}
}
