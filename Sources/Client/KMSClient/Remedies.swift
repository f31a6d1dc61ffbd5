/// What an operator does about a refusal, in the terms of one kind of KMS. Each is one or two whole sentences.
package struct Remedies: Sendable {
    package var noCredential: String
    package var wrongCredential: String
    package var unavailable = "Check the network and the KMS's load."
    package var listing: String
    /// The credential sees no key at all.
    package var noKey: String
    /// It does not see the one that was named.
    package var unseenKey: String
    /// It does not see an entry of the setting `keys`, which also limits `kmsctl key list`.
    package var namedKey = "Check the name in the keys setting, and that the key and the app share a group."
    package var signing: String
    /// The key exists, but its own operations lack signing.
    package var notForSigning = "Use a private key whose operations include SIGN."
    package var export: String
    /// How a key is kept from a program.
    package var hiding: String
    /// No sentence: what logs in where the slot has no `api_key`.
    package var keylessCredential = "credentials from the environment"
    /// What replaces a credential that others could read.
    package var exposedCredential: String = "Then replace the credential where it was issued."
    /// Advice without its final period for nodes with different keys; nil if a node cannot be an outdated copy.
    package var outdatedNode: String?
    /// A clause that says how long a stopped key may still sign; nil if it stops immediately.
    package var lateStop: String?
    /// Whether the nodes count failed logins together, and lock the credential after a few.
    package var locksOutAcrossNodes: Bool = false
    /// Whether advice can name `kmsctl key rotate`.
    package var offersRotation: Bool = true
}

extension Configuration.Slot {
    package var remedies: Remedies { BackendTable.kind(backend).remedies }

    /// Also points to the setting `keys`, which hides all other keys.
    package var remedyForUnseenKey: String {
        keys.isEmpty ? remedies.unseenKey : "The slot is limited by its keys setting; add this key there."
    }
}
