// SPDX-License-Identifier: Apache-2.0
package import FortanixAPI
internal import FoundationEssentials
package import GRDB
internal import KMSModel

// The names by which PKCS#11 programs find a key.
extension KeyStore {
    /// Refuses a CKA_ID that another private or secret key of the group has. Clients check that too, but they can race.
    ///
    /// - Parameter old: the object before a change. A duplicate that is stored already may keep its ID.
    package static func checkID(of object: Sobject, since old: Sobject? = nil, in db: Database) throws {
        guard object.chosenID != old?.chosenID || object.groupID != old?.groupID,
            let holder = try rival(forIDOf: object, in: db)
        else { return }
        throw KMSError.conflict(
            "The key \(holder.quotedLabel) of this group has the same CKA_ID; choose another ID, or delete that key first"
        )
    }

    /// Another key of the object's group that has its chosen CKA_ID.
    package static func rival(forIDOf object: Sobject, in db: Database) throws -> Sobject? {
        guard let id = object.chosenID else { return nil }
        let kids = try String.fetchAll(
            db, sql: "SELECT kid FROM sobject WHERE pkcs11_id = ? AND +group_id = ? AND kid <> ?",
            arguments: [Data(id), object.groupID, object.kid])
        let holders = try kids.compactMap { try find(kid: $0, account: object.acctID ?? "", in: db)?.object }
            .filter(\.isPrivateOrSecretKey)
        // A rotation passes the ID on only if its request says so.
        let relatives = [object.links?.copiedFrom, object.links?.replaced, object.links?.replacement]
        let isSameKey = holders.contains {
            relatives.contains($0.kid) || $0.links?.copiedFrom == object.kid
                || object.pubKey != nil && $0.pubKey == object.pubKey
        }
        return isSameKey ? nil : holders.first
    }

    /// Renames the public key that a deleted private key has left under the name of a new key pair. It keeps its label.
    ///
    /// - Returns: the renamed object.
    package static func freeName(for new: Sobject, by principal: Principal, in db: Database) throws -> KeyRecord? {
        guard new.objType.isAsymmetric, !new.publicOnly, let name = new.name,
            var leftover = try find(name: name, account: principal.acctID, in: db), leftover.object.publicOnly,
            leftover.object.scheduledDeletion != nil || leftover.object.origin == .fortanixHSM,
            leftover.object.objType.isAsymmetric,
            (try? Policy.check(principal, may: .updateProfile, leftover.object)) != nil
        else { return nil }
        var metadata = leftover.object.customMetadata ?? [:]
        metadata[PKCS11Metadata.label] = metadata[PKCS11Metadata.label] ?? PercentCoding.encode(name.utf8)
        leftover.object.customMetadata = metadata
        leftover.object.name = "\(String(name.unicodeScalars.prefix(200))) \(leftover.kid.suffix(12))"
        try update(leftover, in: db)
        return leftover
    }
}
