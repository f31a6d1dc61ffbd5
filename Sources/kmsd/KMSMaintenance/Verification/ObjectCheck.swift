internal import FortanixAPI
internal import FoundationEssentials
internal import GRDB
internal import KMSModel
internal import KMSStore
internal import KMSSupport
internal import OpenSSLCrypto

/// Security objects: each value opens, and is what its attributes say. All cores work on them.
struct ObjectCheck {
    let engine: CryptoEngine
    let findings: Findings

    /// So many are in memory at a time.
    private static var batch: Int { 128 }

    /// - Returns: how many there are.
    func run(in db: Database) throws -> Int {
        let total = try Int.fetchOne(db, sql: "SELECT count(*) FROM sobject") ?? 0
        let examination = ObjectExamination(engine: engine)
        let cursor = try Row.fetchCursor(db, sql: "SELECT * FROM sobject ORDER BY kid")
        var count = 0
        while true {
            var rows: [CopiedRow] = []
            while rows.count < ObjectCheck.batch, let row = try cursor.next() { rows.append(CopiedRow(row)) }
            guard !rows.isEmpty else { return count }
            for (row, found) in zip(rows, AllCores.map(rows) { examination.findings($0.row) }) {
                for finding in found { findings.add(finding, row: .init("sobject", row.row["kid"])) }
            }
            count += rows.count
            findings.reached("\(count) of \(total) objects")
        }
    }
}

/// A row that no longer belongs to the cursor.
private struct CopiedRow: @unchecked Sendable {
    // @unchecked: nothing changes a copy.
    let row: Row

    init(_ row: Row) { self.row = row.copy() }
}

/// Looks at one object at a time, on any thread.
private struct ObjectExamination: Sendable {
    let engine: CryptoEngine

    func findings(_ row: Row) -> [String] {
        let label = "object \(row["kid"] as String) \((row["name"] as String).quoted)"
        guard var record = try? KeyStore.record(row) else { return ["\(label): its attributes cannot be read"] }
        // What is deleted must be fit for a restore.
        if row["name"] == record.storedName { record.object.name = row["name"] }
        (record.object, record.sealedValue) = (record.object.restored, (row["sealed_value"] as Data?).map(Array.init))
        return complaints(record, row).map { "\(label): \($0)" }
    }

    private func complaints(_ record: KeyRecord, _ row: Row) -> [String] {
        let object = record.object
        let columns: [(String, String?)] = [
            ("kid", object.kid), ("name", object.name), ("group_id", object.groupID), ("acct_id", object.acctID),
            ("obj_type", object.objType.rawValue),
        ]
        let contradictions = columns.filter { (row[$0.0] as String) != $0.1 }.map(\.0)
        guard contradictions.isEmpty else {
            return ["its attributes contradict its row: \(contradictions.joined(separator: ", "))"]
        }
        guard let box = record.sealedValue else { return value(of: object).map { [$0] } ?? [] }
        guard let secret = try? engine.open(box, as: .object(kid: record.kid, type: object.objType)) else {
            return ["its value cannot be decrypted with the master key"]
        }
        do {
            return try differences(object, secret)
        } catch {
            return ["its value is not a valid \(object.objType.rawValue) object: \(error)"]
        }
    }

    /// What is wrong with an object without sealed value.
    private func value(of object: Sobject) -> String? {
        if object.state == .destroyed { return nil }
        if object.objType == .certificate {
            guard let der = object.value, let certificate = try? Certificate(der: Array(der), in: engine.context) else {
                return "its value is not a certificate"
            }
            let isSame = object.pubKey.map(Array.init) == certificate.subjectPublicKeyInfo
            return isSame ? nil : "its public key is not the certificate's"
        }
        guard object.objType.isAsymmetric, object.publicOnly else { return "its value is missing" }
        guard let info = object.pubKey,
            let kind = try? PublicKey(subjectPublicKeyInfo: Array(info), in: engine.context).kind()
        else { return "its public key cannot be read" }
        return kind.objectType == object.objType ? nil : "its public key is of another type"
    }

    private func differences(_ object: Sobject, _ secret: Secret) throws -> [String] {
        // Without the algorithm, OpenSSL cannot derive the public key.
        if let set = ParameterSet.of(object.objType, bits: object.keySize), set.obstacle(in: engine.context) != nil {
            return try PrivateKey(der: secret, in: engine.context).kind == .seeded(set)
                ? [] : ["its value is no \(set.name) key"]
        }
        let material =
            if !object.objType.isAsymmetric {
                try KeyMaterial(raw: secret, type: object.objType, in: engine.context)
            } else if let known = KeyMaterial(publicHalfOf: secret, on: object.ellipticCurve, in: engine.context) {
                known
            } else {
                try KeyMaterial(publicHalfOf: PrivateKey(der: secret, in: engine.context))
            }
        var differences: [String] = []
        if material.type != object.objType { differences.append("its value is of type \(material.type.rawValue)") }
        if material.bits != object.keySize {
            differences.append("its value has \(material.bits ?? 0) bits, and key_size is \(object.keySize ?? 0)")
        }
        if material.curve != object.ellipticCurve { differences.append("its value is on another curve") }
        if material.publicKey != object.pubKey.map(Array.init) {
            differences.append("its public key does not match its private key")
        }
        if let kcv = object.kcv, kcv != material.kcv { differences.append("its check value does not match its value") }
        if object.publicOnly { differences.append("it has a private value, and public_only says otherwise") }
        return differences
    }
}
