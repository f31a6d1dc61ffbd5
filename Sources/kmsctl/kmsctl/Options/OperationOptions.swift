import ArgumentParser
import FortanixAPI
import KMSModel

/// What a new key may be used for. By default the one thing that keys of its kind are for: whatever else is possible is
/// there to be misused by who has the server's API key.
struct OperationOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Comma-separated list of permitted operations (key_ops): "
                + OperationList.possible.map(\.rawValue).joined(separator: ", ")
                + ". Default: SIGN,VERIFY (signing keys), VERIFY (public keys), AGREEKEY (X25519, X448),"
                + " ENCRYPT,DECRYPT (AES, DES3), MACGENERATE,MACVERIFY (HMAC), DERIVEKEY (other secrets).",
            valueName: "list"))
    var operations: OperationList?

    @Flag(help: "Allow the private or secret key to be exported (adds EXPORT).")
    var exportable = false

    @OptionGroup var management: ManagementOption

    /// - Parameter isPrivate: or secret; not just the public half.
    func ofKey(_ type: ObjectType, _ curve: EllipticCurve? = nil, isPrivate: Bool) -> KeyOperations {
        var values = operations?.values ?? Self.standard(type, curve, isPrivate: isPrivate)
        if exportable, isPrivate { values.insert(.export) }
        return management.adding(to: KeyOperations(values))
    }

    private static func standard(
        _ type: ObjectType, _ curve: EllipticCurve?, isPrivate: Bool
    ) -> Set<KeyOperation> {
        if let purpose = KeyFamily(type, curve)?.row.operations.first {
            return Set([purpose.publicTwin ?? purpose] + (isPrivate ? [purpose] : []))
        }
        guard type.category == .secretKey else { return [] }
        return type == .hmac ? [.macGenerate, .macVerify] : type == .secret ? [.deriveKey] : [.encrypt, .decrypt]
    }
}

/// Of every new object, certificates included.
struct ManagementOption: ParsableArguments {
    @Flag(
        help: ArgumentHelp(
            "Allow apps in the group to modify and delete the object (adds APPMANAGEABLE). By default, only users can.")
    )
    var manageable = false

    func adding(to operations: KeyOperations) -> KeyOperations {
        manageable ? KeyOperations(operations.values.union([.appManageable])) : operations
    }
}

/// `SIGN,VERIFY`
struct OperationList: ExpressibleByArgument {
    var values: Set<KeyOperation>

    /// Those that keys can have, of one type or another.
    static var possible: [KeyOperation] {
        [
            .sign, .verify, .encrypt, .decrypt, .wrapKey, .unwrapKey, .deriveKey, .macGenerate, .macVerify, .agreeKey,
            .export, .appManageable, .highVolume,
        ]
    }

    init?(argument: String) {
        values = []
        for name in argument.split(separator: ",", omittingEmptySubsequences: false) {
            let wanted = name.filter { $0 != " " }.uppercased()
            guard let operation = Self.possible.first(where: { $0.rawValue == wanted }) else { return nil }
            values.insert(operation)
        }
    }
}
