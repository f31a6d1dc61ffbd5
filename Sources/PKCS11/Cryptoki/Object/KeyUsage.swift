internal import CPKCS11
internal import KMSBackend
internal import KMSClient
internal import KMSModel

/// How the usage flags of PKCS#11 and the `key_ops` of a KMS stand for each other.
enum KeyUsage {
    struct Row {
        let attribute: CK_ATTRIBUTE_TYPE
        let operation: KeyOperation
        /// Whether a key may do it if its template asks for no usage.
        let isDefault: Bool
    }

    /// What a key of this class and type can be used for.
    static func rows(_ objectClass: CK_OBJECT_CLASS, _ keyType: CK_KEY_TYPE) -> [Row] {
        guard objectClass != CKO_SECRET_KEY else { return secretRows(keyType) }
        guard objectClass == CKO_PRIVATE_KEY || objectClass == CKO_PUBLIC_KEY,
            let operations = KeyPairType.of(keyType: keyType)?.family.row.operations
        else { return [] }
        let own = objectClass == CKO_PRIVATE_KEY ? operations : operations.compactMap(\.publicTwin)
        let attributes: [(CK_ATTRIBUTE_TYPE, KeyOperation)] = [
            (CKA_SIGN, .sign), (CKA_VERIFY, .verify), (CKA_DECRYPT, .decrypt), (CKA_ENCRYPT, .encrypt),
            (CKA_UNWRAP, .unwrapKey), (CKA_WRAP, .wrapKey), (CKA_DERIVE, .agreeKey),
        ]
        // The standard's own default for CKA_DERIVE is false.
        return attributes.filter { own.contains($1) }.map {
            Row(attribute: $0, operation: $1, isDefault: $0 != CKA_DERIVE)
        }
    }

    static func reverse(of usage: CK_ATTRIBUTE_TYPE) -> CK_ATTRIBUTE_TYPE? {
        let pairs = [[CKA_ENCRYPT, CKA_DECRYPT], [CKA_SIGN, CKA_VERIFY], [CKA_WRAP, CKA_UNWRAP]]
        return pairs.first { $0.contains(usage) }?.first { $0 != usage }
    }

    private static func secretRows(_ keyType: CK_KEY_TYPE) -> [Row] {
        let mac = [
            Row(attribute: CKA_SIGN, operation: .macGenerate, isDefault: true),
            Row(attribute: CKA_VERIFY, operation: .macVerify, isDefault: true),
        ]
        let derive = Row(attribute: CKA_DERIVE, operation: .deriveKey, isDefault: false)
        let cipher = [
            Row(attribute: CKA_ENCRYPT, operation: .encrypt, isDefault: true),
            Row(attribute: CKA_DECRYPT, operation: .decrypt, isDefault: true),
            Row(attribute: CKA_WRAP, operation: .wrapKey, isDefault: true),
            Row(attribute: CKA_UNWRAP, operation: .unwrapKey, isDefault: true),
        ]
        switch keyType {
        case CKK_AES: return mac + cipher + [derive]
        case CKK_DES2, CKK_DES3: return mac + cipher
        default: return mac + [derive]
        }
    }
}

extension ObjectDraft {
    /// Each usage of the key's type, and whether the key gets it.
    var usages: [(row: KeyUsage.Row, isWanted: Bool)] {
        let rows = subtype.map { KeyUsage.rows(objectClass, $0) } ?? []
        let isSpecific = rows.contains { flag($0.attribute) == true }
        return rows.map { ($0, flag($0.attribute) ?? (isSpecific ? isImplied($0) : $0.isDefault)) }
    }

    /// Whether a key whose template asks for other usages gets this one too.
    private func isImplied(_ row: KeyUsage.Row) -> Bool {
        switch defaultUsages {
        case .none: false
        case .all: row.isDefault
        // NSS asks only for CKA_ENCRYPT and CKA_SIGN, and then decrypts.
        case .reverse: objectClass == CKO_SECRET_KEY && KeyUsage.reverse(of: row.attribute).flatMap(flag) == true
        }
    }

    /// If only the other half of a pair asks for usages, this half gets their counterparts.
    mutating func takeUsages(of other: ObjectDraft) {
        guard !usages.contains(where: { flag($0.row.attribute) == true }) else { return }
        let asked = other.usages.filter { other.flag($0.row.attribute) == true }.map(\.row.operation)
        for (row, _) in usages where flag(row.attribute) == nil {
            guard asked.contains(where: { $0.publicTwin == row.operation || $0 == row.operation.publicTwin }) else {
                continue
            }
            self[row.attribute] = [CK_TRUE]
        }
    }

    /// The `key_ops` that the template asks for.
    var operations: KeyOperations {
        var values = Set(usages.filter(\.isWanted).map(\.row.operation))
        switch objectClass {
        case CKO_PRIVATE_KEY, CKO_SECRET_KEY:
            if isExtractable { values.insert(.export) }
        // The value of a data object is there to be read.
        case CKO_DATA: values.insert(.export)
        default: break
        }
        return KeyOperations(values)
    }

    /// The key that the template asks for, of parts that somebody brings or that another key makes. The public half of a
    /// private key comes along.
    func broughtKey(_ type: ObjectType) -> KeySpecification {
        var operations = self.operations.values
        if objectClass == CKO_PRIVATE_KEY {
            operations.formUnion(operations.compactMap(\.publicTwin))
        }
        var specification = KeySpecification(name: nil, type: type, operations: KeyOperations(operations))
        specification.attributes = storedAttributes(specification.operations)
        if objectClass == CKO_PRIVATE_KEY {
            specification.attributes[KeyPairObjects.impliedPublicKey] = Array("true".utf8)
        }
        return specification
    }

    /// What the KMS is to keep beside an object with `operations`, by stored name. The label is not among it: it becomes
    /// the name, where it can.
    ///
    /// - Parameter prefix: for the public face of a key pair, whose label is kept.
    func storedAttributes(_ operations: KeyOperations, prefix: String = "") -> [String: [UInt8]] {
        var stored: [String: [UInt8]] = [:]
        let usages = subtype.map { KeyUsage.rows(objectClass, $0) } ?? []
        for (type, value) in given {
            guard let row = AttributeTable.row(type), let name = row.storedName else { continue }
            let implied: [UInt8]?
            switch type {
            case CKA_LABEL where prefix.isEmpty: continue
            // Without one, keys and certificates have the hash of the public key; an empty one must be said.
            case CKA_ID: implied = objectClass == CKO_SECRET_KEY ? [] : nil
            // An empty list allows nothing, and no list everything.
            case CKA_ALLOWED_MECHANISMS: implied = nil
            case CKA_PRIVATE: implied = [ObjectDraft.isPrivateByDefault(objectClass) ? CK_TRUE : CK_FALSE]
            case CKA_MODIFIABLE, CKA_COPYABLE, CKA_DESTROYABLE: implied = [CK_TRUE]
            case CKA_SENSITIVE: continue
            case CKA_KEY_TYPE: continue
            case CKA_SIGN_RECOVER, CKA_VERIFY_RECOVER:
                let signs = operations.contains(type == CKA_SIGN_RECOVER ? .sign : .verify)
                implied = [signs && subtype == CKK_RSA ? CK_TRUE : CK_FALSE]
            case CKA_CERTIFICATE_CATEGORY, CKA_NAME_HASH_ALGORITHM, CKA_JAVA_MIDP_SECURITY_DOMAIN: implied = []
            default:
                switch row.kind {
                case .flag:
                    let usage = usages.first { $0.attribute == type }
                    implied = [usage.map { operations.contains($0.operation) } ?? false ? CK_TRUE : CK_FALSE]
                default: implied = []
                }
            }
            if value != implied { stored[prefix + name] = row.stored(value) }
        }
        if objectClass == CKO_PRIVATE_KEY || objectClass == CKO_SECRET_KEY { storeSecrecy(&stored) }
        if objectClass == CKO_SECRET_KEY, let subtype, KeyGenMechanism.of(subtype, bits: nil) == nil {
            stored["key-type"] = Array(String(subtype).utf8)
        }
        return stored
    }

    /// A KMS keeps every key as sensitive, so only the others are marked.
    private func storeSecrecy(_ stored: inout [String: [UInt8]]) {
        if !isSensitive { stored["sensitive"] = Array("false".utf8) }
        // Without a mark, what was never exportable counts as always sensitive.
        if origin == .generate, isSensitive == isExtractable {
            stored["always-sensitive"] = Array((isSensitive ? "true" : "false").utf8)
        }
    }
}
