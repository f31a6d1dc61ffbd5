// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSModel
import KMSSupport

/// The command that writes a key's reference, and the NGINX directive that uses it.
struct ReferenceHint {
    let command: String
    let directive: String

    /// - Parameter slot: nil if there is only one.
    init(name: String, kid: String?, slot: String?) {
        // The console's keys/nginx.js uses the same file name. It needs no quotes in a shell or in nginx.conf.
        let encoded = PercentCoding.encode(name.utf8)
        let stem = encoded.count <= 200 ? encoded : String(PercentCoding.encode((kid ?? name).utf8).suffix(200))
        let file = "/etc/nginx/kms-\(String(stem.map { "%~".contains($0) ? "_" : $0 })).key"
        let options = (slot.map { ["--slot", $0] } ?? []) + ["--output", file]
        let arguments = name.hasPrefix("-") ? options + ["--", name] : [name] + options
        command = "kmsctl key reference " + arguments.map(\.shellWord).joined(separator: " ")
        directive = "ssl_certificate_key \(file);"
    }
}
