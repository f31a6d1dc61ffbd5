// SPDX-License-Identifier: Apache-2.0
package import KMSBackend
package import KMSSupport

extension OpenBaoTransit: KeyNameListing {
    package var keyNames: (any KeyNameListing)? { self }

    package var hasPublicKeys: Bool { false }

    /// An id, and the label of an older version, have the form NAME/VERSION.
    package func listedName(for query: KeyQuery) -> String? {
        let text = query.storedID.map { String(decoding: $0, as: UTF8.self) } ?? query.label
        return text.map { OpenBaoKeyID($0)?.name ?? $0 }
    }

    package func signingKey(for query: KeyQuery) -> KeyID? {
        guard query.label == nil, let id = query.storedID else { return nil }
        return OpenBaoKeyID(String(decoding: id, as: UTF8.self)).map { KeyID($0.text) }
    }

    package func listNames(page: PageToken?, size: Int?, deadline: Deadline) throws(BackendError) -> KeyNamePage {
        let limit = size ?? 10_000
        let names = try names(after: page?.text ?? "", limit: limit, deadline)
        return KeyNamePage(names: names, next: try PageToken.next(names.count < limit ? nil : names.last, after: page))
    }
}
