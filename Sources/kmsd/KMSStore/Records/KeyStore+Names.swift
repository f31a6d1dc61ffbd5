// SPDX-License-Identifier: Apache-2.0
package import FortanixAPI
internal import FoundationEssentials
package import GRDB
internal import KMSModel

// The names by which PKCS#11 programs find a key.
extension KeyStore {
    /// Refuses a CKA_ID that another private or secret key has. Clients check that too, but they can race, and they do not
    /// see the other groups of other apps.
    ///
    /// - Parameter old: the object before a change. A duplicate that is stored already may keep its ID.
    package static func checkID(of object: Sobject, since old: Sobject? = nil, in db: Database) throws {
        guard object.chosenID != old?.chosenID || object.groupID != old?.groupID,
            let holder = try rival(forIDOf: object, in: db)
        else { return }
        throw KMSError.conflict(
            "\(title(of: holder, beside: object)) has the same CKA_ID; choose another ID, or delete that key first")
    }

    /// Refuses a name that another key has as its label, because the label would then select the new key.
    package static func checkLabel(ofNew object: Sobject, in db: Database) throws {
        guard object.isPrivateOrSecretKey, object.links?.replaced == nil, let name = object.name else { return }
        let holders = try neighbors(
            of: object, where: "kid IN (SELECT kid FROM sobject_metadata WHERE key = ? AND value IN (?, ?))",
            [PKCS11Metadata.label, name, PercentCoding.encode(name.utf8)], in: db)
        guard let holder = holders.first(where: { $0.objType.isAsymmetric == object.objType.isAsymmetric }) else {
            return
        }
        throw KMSError.conflict(
            "\(title(of: holder, beside: object)) has this name as its PKCS#11 label; choose another name")
    }

    /// Names the holder only within its group, which the caller can read.
    package static func title(of holder: Sobject, beside object: Sobject) -> String {
        holder.groupID == object.groupID
            ? "The key \(holder.quotedLabel)" : "A key in another group of one of this group's apps"
    }

    /// The other private and secret keys that an app can have on one token with the object.
    private static func neighbors(
        of object: Sobject, where condition: String, _ arguments: StatementArguments, in db: Database
    ) throws -> [Sobject] {
        let sql = """
            SELECT kid FROM sobject WHERE \(condition) AND kid <> ? AND (+group_id = ? OR +group_id IN (
                SELECT other.group_id FROM app_group AS own JOIN app_group AS other USING (app_id) WHERE own.group_id = ?))
            """
        return try String.fetchAll(db, sql: sql, arguments: arguments + [object.kid, object.groupID, object.groupID])
            .compactMap { try find(kid: $0, account: object.acctID ?? "", in: db)?.object }
            .filter(\.isPrivateOrSecretKey)
    }

    /// Refuses further groups for an app if one of its CKA_IDs could then select another key.
    package static func checkIDs(of app: AppRecord, since old: AppRecord, in db: Database) throws {
        let added = app.groups.keys.filter { old.groups[$0] == nil }
        guard !added.isEmpty else { return }
        let sql = """
            SELECT own.kid, other.kid FROM sobject AS other JOIN sobject AS own USING (pkcs11_id)
            WHERE other.group_id IN (SELECT value FROM json_each(?)) AND +own.group_id IN (SELECT value FROM json_each(?))
                AND length(pkcs11_id) > 0
            """
        let kept = app.groups.keys.filter { old.groups[$0] != nil }
        for row in try Row.fetchAll(
            db, sql: sql, arguments: [StoredJSON.text(Array(added)), StoredJSON.text(Array(kept))])
        {
            guard let own = try find(kid: row[0], account: app.acctID, in: db)?.object,
                let other = try find(kid: row[1], account: app.acctID, in: db)?.object,
                own.isPrivateOrSecretKey, other.isPrivateOrSecretKey, !own.isSameKey(as: other)
            else { continue }
            throw KMSError.conflict(
                "The keys \(own.quotedLabel) and \(other.quotedLabel) have the same CKA_ID, so this app's programs could get "
                    + "the wrong one; give one of them another ID, or use a second app")
        }
    }

    /// Another key that has the object's CKA_ID, whether that is chosen or follows from its public key.
    package static func rival(forIDOf object: Sobject, in db: Database) throws -> Sobject? {
        guard object.isPrivateOrSecretKey, let id = try pkcs11ID(of: object), !id.isEmpty else { return nil }
        let holders = try neighbors(of: object, where: "pkcs11_id = ?", [id], in: db)
        return holders.contains(where: object.isSameKey) ? nil : holders.first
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

extension Sobject {
    /// A rotation passes the ID on only if its request says so.
    fileprivate func isSameKey(as other: Sobject) -> Bool {
        let relatives = [links?.copiedFrom, links?.replaced, links?.replacement]
        return relatives.contains(other.kid) || other.links?.copiedFrom == kid
            || pubKey != nil && other.pubKey == pubKey
    }
}
