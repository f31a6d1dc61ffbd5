// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import FoundationEssentials
package import KMSBackend
internal import KMSModel
package import KMSSupport

extension FortanixDSM: KeyNameListing {
    package var keyNames: (any KeyNameListing)? { self }

    package var hasPublicKeys: Bool { true }

    /// Leaves out keys whose label is not their name: only names are unique.
    package func listNames(page: PageToken?, size: Int?, deadline: Deadline) throws(BackendError) -> KeyNamePage {
        let (entries, next) = try entries("", page: page, size: size, deadline: deadline)
        var names = KeyNamePage(next: next)
        for case .readable(let sobject) in entries where sobject.objType.isAsymmetric {
            let key = KeyDescription(sobject, id: KeyID(sobject.kid ?? ""), certificate: nil)
            if !key.isPublicOnly, key.isUsable, key.label == Array(key.name.utf8) {
                names.keys[key.name] = key.publicKey
                names.descriptions[key.name] = key
            }
        }
        return names
    }
}
