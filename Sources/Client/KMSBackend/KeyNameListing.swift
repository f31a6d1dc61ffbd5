// SPDX-License-Identifier: Apache-2.0
package import KMSSupport

/// A listing that costs one request for a whole page, and can therefore say less than `Backend.listKeys`.
package protocol KeyNameListing: Sendable {
    /// Whether the entries have public keys.
    var hasPublicKeys: Bool { get }

    /// The name under which the listing has the key of a search; nil if the listing cannot tell.
    func listedName(for query: KeyQuery) -> String?

    /// The key that a search is for, if the search itself says all that a signature needs.
    func signingKey(for query: KeyQuery) -> KeyID?

    /// `page` is nil for the first page, then the `next` of the previous one. Without `size`, pages are large.
    func listNames(page: PageToken?, size: Int?, deadline: Deadline) throws(BackendError) -> KeyNamePage
}

extension KeyNameListing {
    package func listedName(for query: KeyQuery) -> String? { query.label }

    package func signingKey(for query: KeyQuery) -> KeyID? { nil }
}

package struct KeyNamePage: Sendable {
    /// The DER SubjectPublicKeyInfo of each name; empty if the listing has no public keys.
    package var keys: [String: [UInt8]] = [:]
    /// All that a signature needs, if the listing has that.
    package var descriptions: [String: KeyDescription] = [:]
    /// nil on the last page.
    package var next: PageToken?

    package init(names: [String] = [], next: PageToken?) {
        for name in names { keys[name] = [] }
        self.next = next
    }
}
