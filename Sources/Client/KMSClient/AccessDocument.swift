// SPDX-License-Identifier: Apache-2.0

/// A slot, a policy or a list of commands that an administrator applies by hand, so that a web server can use a KMS.
package struct AccessDocument: Encodable, Sendable {
    /// A file name, such as `kms-pkcs11.conf`.
    package let name: String
    /// A sentence that says what to do with it.
    package let purpose: String
    package let content: String
}

extension Configuration.Slot {
    /// What `kmsctl server add --print` shows. It sends no request, and is empty if kmsctl knows no such documents.
    package func accessDocuments(server: String, group: String) -> [AccessDocument] {
        BackendTable.kind(backend).accessDocuments(server: server, group: group, self)
    }
}
