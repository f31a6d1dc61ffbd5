// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSSupport

extension AzureKeyVault {
    /// A deleted key keeps its name until it is purged. A vault without soft deletion rejects the request.
    func isReserved(name: String, deadline: Deadline) throws(BackendError) -> Bool {
        guard let id = parse(name) else { return false }
        let path: String = Self.path("deletedkeys/\(id.name)")
        let key: AzureKey? = try BackendError.ignoring(.notFound, .forbidden, .invalid) {
            () throws(BackendError) -> AzureKey in
            try session.get(path, doing: "read the deleted key \(id.name)", deadline: deadline)
        }
        return key != nil
    }
}
