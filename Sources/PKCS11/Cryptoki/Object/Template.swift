package import CPKCS11
internal import KMSBackend
internal import KMSSupport

/// A template: the caller's attributes, copied.
package struct Template: Sendable {
    package struct Attribute: Sendable {
        package let type: CK_ATTRIBUTE_TYPE
        package let value: [UInt8]
    }

    package let attributes: [Attribute]
    var isFromVersion32: Bool = false

    /// Whether a search finds the key types of PKCS#11 3.2. libp11 0.4.12 drops all keys if it lists an unknown type, so
    /// an older program gets such a key only by asking for it.
    var findsNewKeyTypes: Bool {
        isFromVersion32
            || attributes.contains {
                [CKA_LABEL, CKA_ID, CKA_KEY_TYPE, CKA_PARAMETER_SET, CKA_UNIQUE_ID, CKA_PUBLIC_KEY_INFO].contains(
                    $0.type)
            }
    }

    /// More attributes than this in one template is a mistake, not a template.
    private static var limit: Int { 1_024 }

    /// In bytes. The value of a data object is the longest that anybody gives, and KMSs take less.
    private static var longestValue: CK_ULONG { 1 << 20 }

    /// - Throws: CKR_ARGUMENTS_BAD for a null template with a count, CKR_ATTRIBUTE_VALUE_INVALID for a null or absurd
    ///   value.
    package init(_ pointer: CK_ATTRIBUTE_PTR?, _ count: CK_ULONG) throws(CKError) {
        guard let count = Int(exactly: count), count <= Template.limit else { throw CKError(CKR_ARGUMENTS_BAD) }
        guard count > 0 else {
            attributes = []
            return
        }
        guard let pointer else { throw CKError(CKR_ARGUMENTS_BAD) }
        var copied: [Attribute] = []
        for index in 0..<count {
            // Hosts may hand us a packed array, so the loads are unaligned.
            let attribute = UnsafeRawPointer(pointer).loadUnaligned(
                fromByteOffset: index * MemoryLayout<CK_ATTRIBUTE>.stride, as: CK_ATTRIBUTE.self)
            guard attribute.ulValueLen <= Template.longestValue,
                let bytes = try? Input(raw: attribute.pValue.map { UnsafeRawPointer($0) }, attribute.ulValueLen).bytes()
            else { throw CKError(CKR_ATTRIBUTE_VALUE_INVALID) }
            try HostMemory.require(bytes.count)
            copied.append(Attribute(type: attribute.type, value: Array(bytes)))
        }
        attributes = copied
    }

    /// The CKA_LABEL that is asked for, so that the KMS can be asked for this name alone.
    package var label: String? {
        guard let value = attributes.first(where: { $0.type == CKA_LABEL })?.value, !value.isEmpty else { return nil }
        return String(validating: value, as: UTF8.self)
    }

    var hasPublicKey: Bool { value(CKA_PUBLIC_KEY_INFO) != nil || value(CKA_MODULUS) != nil }

    /// What the template says of CKA_TOKEN.
    package var token: Bool? {
        attributes.first { $0.type == CKA_TOKEN }.map { $0.value == [CK_TRUE] }
    }

    package func number(_ type: CK_ATTRIBUTE_TYPE) -> CK_ULONG? {
        attributes.first { $0.type == type }?.value.number
    }

    package func value(_ type: CK_ATTRIBUTE_TYPE) -> [UInt8]? { attributes.first { $0.type == type }?.value }

    func mappingID(_ transform: ([UInt8]) -> [UInt8]) -> Template {
        Template(
            attributes: attributes.map { $0.type == CKA_ID ? Attribute(type: CKA_ID, value: transform($0.value)) : $0 })
    }

    func without(_ type: CK_ATTRIBUTE_TYPE) -> Template { Template(attributes: attributes.filter { $0.type != type }) }

    /// The attributes of a view that differ from those of the key that it shows.
    init(changesOf object: Object, since original: Object) {
        attributes = AttributeTable.rows.compactMap { row in
            guard row.type != CKA_UNIQUE_ID, row.type != CKA_TOKEN, let value = object.attributes.value(row.type),
                original.attributes.value(row.type) != value
            else { return nil }
            return Attribute(type: row.type, value: value)
        }
    }

    init(_ values: [CK_ATTRIBUTE_TYPE: [UInt8]]) {
        attributes = values.map { Attribute(type: $0.key, value: $0.value) }
    }

    /// The search of a key reference.
    init(privateKey query: KeyQuery, publicKey: [UInt8]? = nil) {
        var values: [CK_ATTRIBUTE_TYPE: [UInt8]] = [CKA_CLASS: withUnsafeBytes(of: CKO_PRIVATE_KEY, Array.init)]
        values[CKA_LABEL] = query.label.map { Array($0.utf8) }
        values[CKA_ID] = query.storedID
        values[CKA_PUBLIC_KEY_INFO] = publicKey
        self.init(values)
    }

    private init(attributes: [Attribute]) { self.attributes = attributes }

    func matches(_ object: Object) -> Bool {
        attributes.allSatisfy { object.attributes.matches($0.type, $0.value) }
    }
}
