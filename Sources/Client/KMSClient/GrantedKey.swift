// SPDX-License-Identifier: Apache-2.0

/// A key as a policy names it.
package struct GrantedKey: Sendable {
    package let name: String
    /// The KMS's ID; empty if the key does not exist yet.
    let id: String

    package init(name: String, id: String?) {
        self.name = name
        self.id = id ?? ""
    }
}

extension Configuration.Slot {
    package var usesCloudIAM: Bool { BackendTable.kind(backend).usesCloudIAM }

    package var grantDelaySeconds: Int { own?.grantDelaySeconds ?? 0 }

    /// What lets a web server sign with these keys, as a sentence on one line.
    package func grant(of keys: [GrantedKey]) -> String { BackendTable.kind(backend).grant(of: keys, self) }
}
