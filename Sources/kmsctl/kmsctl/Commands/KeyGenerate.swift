import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSModel
import OpenSSLCrypto

struct KeyGenerate: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "generate", abstract: "Generate a key in the KMS.",
            discussion: """
                In kmsd and DSM, each key is in a group. For example:

                  kmsctl group create web
                  kmsctl key generate www --type ec --group web

                `kmsctl key show www` then prints its PKCS#11 label, ID and URI. For a key that you have, use `kmsctl key import`.
                """)
    }

    struct KeyType: WordArgument, Equatable {
        let rawValue: String
        let object: ObjectType
        /// Set if the type has only one curve.
        var curve: EllipticCurve?
        /// In bits, where there is a choice.
        var standardSize: Int?
        var fixedSize: Int?

        static var ec: KeyType { KeyType("ec", .ec) }

        static var allCases: [KeyType] {
            let curves = EllipticCurve.allCases.filter { $0.family != .weierstrass }.map {
                KeyType($0.rawValue, .ec, curve: $0)
            }
            let sets = ParameterSet.all.map { KeyType($0.name, $0.family.row.type, fixedSize: $0.bits) }
            // DES3 has three different keys, without their parity bits.
            let secrets = [
                KeyType("aes", .aes, size: 256), KeyType("des3", .des3, size: 168), KeyType("hmac", .hmac, size: 256),
            ]
            return [KeyType("rsa", .rsa, size: TLSKeyType.defaultRSA.kind.bits), ec] + curves + sets + secrets
        }

        init(_ name: String, _ object: ObjectType, curve: EllipticCurve? = nil, size: Int? = nil, fixedSize: Int? = nil)
        {
            (rawValue, self.object, self.curve, standardSize, self.fixedSize) = (
                name.lowercased(), object, curve, size, fixedSize
            )
        }

        init?(rawValue: String) { self.init(argument: rawValue) }
    }

    /// The names that NIST, OpenSSL and Fortanix have for the curves.
    enum Curve: String, ExpressibleByArgument, CaseIterable {
        case p224 = "P-224"
        case p256 = "P-256"
        case p384 = "P-384"
        case p521 = "P-521"
        case secp256k1

        var wire: EllipticCurve {
            switch self {
            case .p224: .nistP224
            case .p256: .nistP256
            case .p384: .nistP384
            case .p521: .nistP521
            case .secp256k1: .secP256K1
            }
        }

        init?(argument: String) {
            let wanted = argument.lowercased()
            let match = Curve.allCases.first { curve in
                let names = [curve.rawValue, curve.wire.rawValue, curve.openSSLName]
                return names.contains { $0.lowercased() == wanted }
            }
            guard let match else { return nil }
            self = match
        }

        private var openSSLName: String {
            switch self {
            case .p224: "secp224r1"
            case .p256: "prime256v1"
            case .p384: "secp384r1"
            case .p521: "secp521r1"
            case .secp256k1: "secp256k1"
            }
        }
    }

    @Argument(help: "Name of the new key.", transform: ObjectName.parse)
    var name: String
    @Option(help: "Key type.")
    var type: KeyType
    @Option(
        help: ArgumentHelp(
            "Key size in bits. Default: \(TLSKeyType.defaultRSA.kind.bits) for RSA, 256 for AES and HMAC, 168 for DES3.",
            valueName: "bits"))
    var size: Int?
    @Option(help: "Curve of an EC key. Default: \(TLSKeyType.defaultEC.rawValue).")
    var curve: Curve?
    @OptionGroup var padding: PaddingOption
    @OptionGroup var operations: OperationOptions
    @OptionGroup var object: ObjectOptions
    @OptionGroup var existing: ExistingOption
    @OptionGroup var options: ConnectionOptions

    func validate() throws {
        if type == .ec, size != nil { throw ValidationError("--size does not apply to --type ec; use --curve.") }
        if type.standardSize == nil, size != nil {
            throw ValidationError("--size does not apply to --type \(type.rawValue), which has a fixed size.")
        }
        if type != .ec, curve != nil {
            throw ValidationError(
                "--curve is for --type ec"
                    + (type.standardSize == nil
                        ? "; \(type.rawValue) has \(type.curve == nil ? "no" : "a fixed") curve."
                        : "; \(type.rawValue) uses --size."))
        }
    }

    /// The defaults of RSA and EC follow the field, so a script must accept the key that it made with an earlier one.
    private func withoutDefaultSize(_ request: SobjectRequest) -> SobjectRequest {
        var chosen = request
        if type == .ec { chosen.ellipticCurve = curve?.wire }
        if type.object == .rsa { chosen.keySize = size }
        return chosen
    }

    func run() throws {
        var request = SobjectRequest()
        request.objType = type.object
        request.keySize = size ?? type.standardSize ?? type.fixedSize
        request.ellipticCurve = type == .ec ? curve?.wire ?? TLSKeyType.defaultEC.kind.curve : type.curve
        request.keyOps = operations.ofKey(type.object, request.ellipticCurve, isPrivate: true)
        try padding.apply(to: &request)
        request = object.request(request, name: name)
        let (key, isNew) = try options.withKeyManager(.change) { kms -> (KeyView, Bool) in
            let old: Sobject? = try existing.key(withoutDefaultSize(request), group: object.group, in: kms)
            if let old { return (kms.view(old), false) }
            let request = try kms.request(request, group: object.group)
            try object.refuseDuplicateID(of: request, in: kms)
            return (kms.view(try kms.generate(request)), true)
        }
        try Output.show(key, changed: isNew, asJSON: options.json) { key.text }
    }
}
