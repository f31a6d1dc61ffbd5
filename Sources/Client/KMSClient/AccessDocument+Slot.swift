// SPDX-License-Identifier: Apache-2.0
internal import KMSConfiguration

extension AccessDocument {
    /// A web server's slot, with the administrator's endpoints unless they are the default.
    static func slot(
        like slot: Configuration.Slot, defaultEndpoint: String?, settings: [(key: String, text: String)], note: String
    ) -> AccessDocument {
        var entries: [(key: String, value: ConfigurationDocument.Value)] = [("backend", .text(slot.backend))]
        entries += settings.map { ($0.key, .text($0.text)) }
        if slot.endpoints.count > 1 {
            entries.append(("endpoints", .texts(slot.endpoints)))
        } else if let endpoint = slot.endpoints.first, endpoint != defaultEndpoint {
            entries.append(("api_endpoint", .text(endpoint)))
        }
        return AccessDocument(
            name: "kms-pkcs11.conf", purpose: "Install it in /etc/kms-pkcs11 on the web server. \(note)",
            content: entries.map { "\($0.key) = \($0.value.text)\n" }.joined())
    }
}
