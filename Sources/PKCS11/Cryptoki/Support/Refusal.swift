// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11

/// The reason and the remedy of a refused call, for the log.
struct Refusal {
    enum Kind: String { case sign, encrypt, decrypt, wrap, unwrap, derive, change }

    let text: String
    /// Programs try mechanisms and templates until one works.
    let mayBeProbe: Bool

    /// Returns nil for a mistake in the order or the buffers of the program's calls.
    init?(_ error: CKError, _ kind: Kind, mechanism: CK_MECHANISM_TYPE?) {
        // libp11 tries to encrypt with a private key whose signature was refused.
        if kind == .encrypt, error.rv == CKR_KEY_TYPE_INCONSISTENT { return nil }
        let usual = Self.advice(error.rv, kind, mechanism)
        guard let reason = error.reason ?? usual?.reason, let remedy = error.remedy ?? usual?.remedy else { return nil }
        text = "\(reason) (\(error.name))" + Self.suffix(mechanism, remedy)
        let isMismatch = [CKR_MECHANISM_INVALID, CKR_MECHANISM_PARAM_INVALID, CKR_KEY_TYPE_INCONSISTENT].contains(
            error.rv)
        mayBeProbe = isMismatch || (kind != .sign && error.remedy == nil)
    }

    static func suffix(_ mechanism: CK_MECHANISM_TYPE?, _ remedy: String?) -> String {
        (mechanism.map { ". Mechanism: \(MechanismNames.name(of: $0))" } ?? "") + (remedy.map { ". " + $0 } ?? "")
    }

    private static func advice(_ rv: CK_RV, _ kind: Kind, _ mechanism: CK_MECHANISM_TYPE?) -> (
        reason: String, remedy: String
    )? {
        let other = "Choose another algorithm in the program; `pkcs11-tool --list-mechanisms` shows the token's."
        let doctor = "Run `kmsctl doctor`."
        return switch rv {
        case CKR_USER_NOT_LOGGED_IN: ("the program is not logged in", "Give it a PIN.")
        case CKR_KEY_HANDLE_INVALID:
            ("the token has no such key; it may have been deleted, or its permission revoked", doctor)
        case CKR_KEY_FUNCTION_NOT_PERMITTED:
            (
                "the KMS does not permit this key, or this version of it, to \(kind.rawValue)",
                "`kmsctl key show` lists a version's operations, and `kmsctl key update` adds one, except with DSM."
            )
        case CKR_KEY_TYPE_INCONSISTENT, CKR_WRAPPING_KEY_TYPE_INCONSISTENT, CKR_UNWRAPPING_KEY_TYPE_INCONSISTENT:
            ("the mechanism is for another type of key", other)
        case CKR_KEY_SIZE_RANGE: ("the mechanism does not support a key of this size", other)
        case CKR_MECHANISM_INVALID where kind == .decrypt && mechanism == CKM_RSA_PKCS:
            (
                "with this KMS, the module decrypts only OAEP",
                "Encrypt with rsa_padding_mode:oaep and rsa_oaep_md:sha256. GnuPG and LUKS need another KMS."
            )
        case CKR_MECHANISM_INVALID: ("the KMS or the key does not support the mechanism, or its hash", other)
        case CKR_MECHANISM_PARAM_INVALID:
            (
                "the parameters of the mechanism are invalid, or the KMS does not support them",
                "Choose other parameters in the program."
            )
        case CKR_KEY_UNEXTRACTABLE, CKR_KEY_NOT_WRAPPABLE: ("the key cannot leave the KMS", "Use an exportable key.")
        case CKR_ACTION_PROHIBITED: ("the object does not allow this", "Check the credential's permissions.")
        case CKR_TEMPLATE_INCOMPLETE, CKR_TEMPLATE_INCONSISTENT, CKR_ATTRIBUTE_TYPE_INVALID,
            CKR_ATTRIBUTE_VALUE_INVALID, CKR_ATTRIBUTE_READ_ONLY, CKR_CURVE_NOT_SUPPORTED,
            CKR_PARAMETER_SET_NOT_SUPPORTED, CKR_DOMAIN_PARAMS_INVALID:
            ("the token does not support the template", "Change the program's options, or use `kmsctl key`.")
        case CKR_DATA_INVALID where kind == .sign: ("the mechanism cannot sign this data", other)
        case CKR_DATA_LEN_RANGE where kind == .sign: ("the data has a length that the mechanism cannot sign", other)
        case CKR_FUNCTION_FAILED where kind == .sign: ("OpenSSL failed to hash or encode the data", doctor)
        default: nil
        }
    }
}
