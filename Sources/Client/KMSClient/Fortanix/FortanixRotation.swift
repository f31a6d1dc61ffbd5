// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import KMSBackend
internal import KMSModel
internal import KMSSupport

extension FortanixDSM {
    /// Hides the ID and the label that a rotation has passed on, so that both select only the current key.
    ///
    /// - Parameter held: the names of the current keys that came with `sobject`. They usually include its replacement's.
    func withoutInheritedNames(
        _ sobject: Sobject, held: Set<InheritedName> = [], deadline: Deadline
    ) throws(BackendError) -> Sobject {
        try InheritedName.removed(from: sobject) { (name) throws(BackendError) in
            if held.contains(name) { return true }
            let filter = "&\(name.filter.name)=" + PercentCoding.encode(name.filter.value.utf8)
            let holders = try entries(filter, page: nil, deadline: deadline).entries.compactMap(\.sobject)
            return InheritedName.held(among: holders).contains(name)
        }
    }
}

extension FortanixKeyList.Entry {
    /// Nil if the entry is unreadable.
    var sobject: Sobject? {
        guard case .readable(let sobject) = self else { return nil }
        return sobject
    }
}
