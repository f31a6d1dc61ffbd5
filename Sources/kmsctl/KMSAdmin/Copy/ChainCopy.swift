// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSChains
import OpenSSLCrypto

/// Decides whether a source's chain replaces the one that an earlier copy, or the destination itself, has stored.
enum ChainCopy {
    case same
    case replace
    /// The destination's chain stays, because it is not older.
    case keep

    /// - Parameter history: the source's earlier chains of that key.
    init(_ new: CertificateChain, over old: CertificateChain, history: () throws -> [CertificateChain]) rethrows {
        if new.leaf.der == old.leaf.der {
            let hasRecord: Bool = new.notes.site == nil || new.notes.site == old.notes.site
            self = Set(old.der).isSuperset(of: new.der) && hasRecord ? .same : .replace
        } else if new.isPlaceholder || old.isPlaceholder {
            self = old.isPlaceholder ? .replace : .keep
        } else if new.validity.lowerBound > old.validity.lowerBound {
            self = .replace
        } else {
            // CAs backdate by different times, so the source's own order also decides.
            let isSuccessor: Bool =
                try new.expiry >= old.expiry && new.notes.isRestored != true
                && history().contains { $0.leaf.der == old.leaf.der }
            self = isSuccessor ? .replace : .keep
        }
    }
}
