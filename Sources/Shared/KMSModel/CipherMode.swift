/// A mode of operation of a block cipher.
package enum CipherMode: String, CaseIterable, Sendable {
    case ecb = "ECB"
    /// With PKCS #7 padding.
    case cbc = "CBC"
    case cbcNoPad = "CBCNOPAD"
    case ctr = "CTR"
    case gcm = "GCM"
    /// RFC 3394.
    case kw = "KW"
    /// RFC 5649.
    case kwp = "KWP"

    /// The modes that the multi-part requests (init, update, final) know.
    package var isMultiPart: Bool {
        switch self {
        case .cbc, .cbcNoPad, .ctr, .gcm: true
        case .ecb, .kw, .kwp: false
        }
    }

    package var needsIV: Bool { isMultiPart }
}

/// The padding of an RSA encryption.
package enum RSAPadding: Sendable, Hashable {
    case pkcs1V15
    /// `hash` is the label's; `mgf` is MGF1's.
    case oaep(hash: HashAlgorithm, mgf: HashAlgorithm)
    /// The bare RSA operation: input and output are as long as the modulus.
    case raw
}
