// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSSupport

/// The identity of this machine or container.
struct MetadataService: TokenSource {
    let origin: String
    let endpoint: TokenEndpoint
    let headers: [(name: String, value: Secret)]
    /// The remedy for a refusal.
    let remedy: String

    func token(deadline: Deadline) throws(BackendError) -> AccessToken {
        do throws(BackendError) {
            return try endpoint.token(in: endpoint.get(headers: headers, deadline: deadline))
        } catch var error {
            error.remedy = error.remedy ?? remedy
            throw error
        }
    }

    func reload() {}

    /// Whether a field of the firmware names this cloud. Elsewhere, no service would respond.
    static func firmware(_ field: String, startsWith text: String) -> Bool {
        (try? GivenFile(path: "/sys/class/dmi/id/" + field))?.bytes.starts(with: text.utf8) ?? false
    }
}
