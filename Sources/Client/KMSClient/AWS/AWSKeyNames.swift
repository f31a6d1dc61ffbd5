// SPDX-License-Identifier: Apache-2.0
package import KMSBackend
package import KMSSupport

extension AWSKMS: KeyNameListing {
    package var keyNames: (any KeyNameListing)? { self }

    package var hasPublicKeys: Bool { false }

    package func listNames(page: PageToken?, size: Int?, deadline: Deadline) throws(BackendError) -> KeyNamePage {
        let answer = try aliases(of: nil, page: page, size: size, deadline: deadline)
        return KeyNamePage(names: answer.aliases.filter { $0.key != nil }.map(\.name), next: answer.next)
    }
}
