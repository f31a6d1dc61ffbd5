// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSRenewal
import KMSSupport

/// A key in the KMS with its names and certificates, whichever server uses them.
package struct Site {
    /// The server names.
    package var hosts: [String] = []
    /// Nil for the first slot.
    package var slot: String?
    /// The name of its key in the KMS, if that is known.
    package var key: String?
    /// Where its current chain is; nil if it follows none.
    package var store: ChainStore?
    /// Whether the store is its only source of certificates.
    package var needsStoredChain: Bool = true
    /// A server knows only this machine's files. A site's status also knows the KMS.
    package var renewedBy: RenewedBy = .unknown

    package init(hosts: [String] = [], slot: String? = nil, key: String? = nil, store: ChainStore? = nil) {
        self.hosts = hosts
        self.slot = slot
        self.key = key
        self.store = store
    }

    package var isSelfRenewed: Bool { renewal != nil }
    package var followsURL: Bool { store?.isRemote == true }
    /// Whether it gets its certificates only from a store that another machine fills.
    package var followsStore: Bool { store != nil && needsStoredChain }

    package var renewal: SiteRenewal? {
        if case .thisServer(let settings) = renewedBy { settings } else { nil }
    }

    /// The directory of its ACME account and of the revocations.
    package var stateDirectory: String { renewal?.stateDirectory ?? RenewalState.defaultDirectory }
}
