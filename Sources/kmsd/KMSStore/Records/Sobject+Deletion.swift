// SPDX-License-Identifier: Apache-2.0
package import FortanixAPI
internal import KMSModel

/// The deletions of an object. Each changes only attributes, so that it can be undone until `DeletionSchedule` erases.
extension Sobject {
    package mutating func delete(after delay: Int64) {
        var deletion = ScheduledDeletion(after: delay, wasEnabled: enabled)
        deletion.previous = scheduledDeletion?.previous
        (scheduledDeletion, enabled) = (deletion, false)
    }

    /// The public key stays, and can do what a public key can.
    package mutating func deletePrivateKey() {
        scheduleErasureOfMaterial()
        publicOnly = true
        keyOps.values.formIntersection(publicOperations)
    }

    package mutating func destroy() {
        scheduleErasureOfMaterial()
        (state, destructionDate) = (.destroyed, .now)
        (value, pubKey) = (nil, nil)
    }

    /// The object with all its deletions undone. What was revoked or restricted meanwhile stays so.
    package var restored: Sobject {
        guard let deletion = scheduledDeletion else { return self }
        var object = self
        object.scheduledDeletion = nil
        object.enabled = deletion.wasEnabled
        // A program may have destroyed the pair's public key first.
        object.customMetadata?[PKCS11Metadata.hiddenPublicKey] = nil
        guard let previous = deletion.previous else { return object }
        if state == .destroyed { (object.state, object.destructionDate) = (previous.state, nil) }
        (object.pubKey, object.value) = (previous.pubKey, previous.value)
        guard publicOnly, !previous.publicOnly else { return object }
        // The PKCS#11 module replaces the pair's label and ID with those of the public key.
        (object.publicOnly, object.customMetadata) = (false, previous.customMetadata)
        object.keyOps.values = previous.keyOps.values.subtracting(publicOperations.subtracting(keyOps.values))
        return object
    }

    var publicOperations: Set<KeyOperation> {
        KeyRules.operations(objType, ellipticCurve, publicOnly: true).values
    }

    private mutating func scheduleErasureOfMaterial() {
        var deletion = ScheduledDeletion(after: ScheduledDeletion.defaultDelay, wasEnabled: enabled)
        deletion.keepsObject = true
        deletion.previous = scheduledDeletion?.previous ?? ScheduledDeletion.Previous(self)
        deletion.previous?.state = state
        scheduledDeletion = deletion
    }
}
