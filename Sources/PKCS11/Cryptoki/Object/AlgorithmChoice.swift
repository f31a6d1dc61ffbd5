// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import KMSBackend
internal import KMSModel

/// How a template chooses the algorithm of a new key, at a KMS that ties each key to one.
enum AlgorithmChoice {
    /// CKA_KMS_ALGORITHM of Google's module: a CK_ULONG with the KMS's number of the algorithm.
    static var attribute: CK_ATTRIBUTE_TYPE { 0x8001_E101 }

    static func apply(_ drafts: [ObjectDraft], to specification: inout KeySpecification) throws(CKError) {
        if let value = drafts.lazy.compactMap({ $0[attribute] }).first {
            guard let number = value.number else {
                throw CKError(CKR_ATTRIBUTE_VALUE_INVALID, attribute, "is not a CK_ULONG")
            }
            specification.algorithmNumber = number
        }
        guard specification.type == .rsa, let allowed = drafts.first?[CKA_ALLOWED_MECHANISMS]?.numbers else { return }
        specification.attributes = specification.attributes.filter { !$0.key.hasSuffix("allowed-mechanisms") }
        guard specification.algorithmNumber == nil else { return }
        let bindings = allowed.compactMap(binding)
        let hashes = Set(bindings.compactMap(\.hash))
        guard let scheme = bindings.first?.scheme, bindings.allSatisfy({ $0.scheme == scheme }),
            hashes.count <= 1 || scheme == .pkcs1
        else {
            throw CKError(
                CKR_TEMPLATE_INCONSISTENT, CKA_ALLOWED_MECHANISMS, "must have one padding and hash in this KMS")
        }
        specification.binding = AlgorithmBinding(
            scheme, hashes.count == 1 ? hashes.first : scheme == .pkcs1 ? nil : .sha256)
    }

    /// How a program that creates its own keys gets one for this signature scheme; nil if the setting does not help.
    static func remedy(for wanted: AlgorithmBinding.Scheme, of binding: AlgorithmBinding) -> String? {
        let needsOtherPadding: Bool = wanted == .pkcs1 || (wanted == .pss && binding.scheme == .pkcs1)
        guard needsOtherPadding, binding.signingAlgorithm != nil else { return nil }
        return "If the program creates its own keys, set rsa_padding = \"\(wanted == .pss ? "pss" : "raw-pkcs1")\""
            + " in the slot, and create a new key."
    }

    private static func binding(of mechanism: CK_MECHANISM_TYPE) -> AlgorithmBinding? {
        switch mechanism {
        case CKM_RSA_PKCS: return AlgorithmBinding(.pkcs1, nil)
        case CKM_RSA_PKCS_PSS: return AlgorithmBinding(.pss, nil)
        case CKM_RSA_PKCS_OAEP: return AlgorithmBinding(.oaep, nil)
        default:
            let row = HashTable.rows.first { $0.rsaPKCS == mechanism || $0.rsaPSS == mechanism }
            return row.map { AlgorithmBinding($0.rsaPSS == mechanism ? .pss : .pkcs1, $0.hash) }
        }
    }
}
