internal import KMSModel
internal import KMSSupport

/// The private keys of ssh-keygen, which OpenSSL does not read (PROTOCOL.key of OpenSSH): numbers and strings, each after
/// its length.
enum OpenSSHKey {
    /// nil: the key has a passphrase, or is of a kind that the KMS does not have.
    static func read(_ bytes: Secret, in context: LibraryContext) -> FoundKey? {
        bytes.withBytes { buffer in
            var file = Fields(rest: buffer[...])
            // Cipher, derivation of its key, options of that.
            guard file.skip("openssh-key-v1\0"), let cipher = file.next(), cipher.elementsEqual("none".utf8),
                file.next() != nil, file.next() != nil, file.number() == 1, file.next() != nil,
                let content = file.next()
            else { return nil }
            var fields = Fields(rest: content)
            guard let check = fields.number(), fields.number() == check, let type = fields.next(),
                let components = components(String(decoding: type, as: UTF8.self), &fields),
                let key = try? PrivateKey(components, in: context), let der = try? key.der()
            else { return nil }
            return FoundKey(der, in: context)
        }
    }

    private static func components(_ type: String, _ fields: inout Fields) -> PrivateKey.Components? {
        switch type {
        case "ssh-rsa":
            guard let modulus = fields.next(), let publicExponent = fields.next(), let exponent = fields.next(),
                let coefficient = fields.next(), let prime1 = fields.next(), let prime2 = fields.next()
            else { return nil }
            return .rsa(
                .init(
                    modulus: Array(modulus), publicExponent: Array(publicExponent), privateExponent: secret(exponent),
                    prime1: secret(prime1), prime2: secret(prime2), coefficient: secret(coefficient)))
        case "ssh-ed25519":
            // The private half comes with the public one behind it.
            guard fields.next() != nil, let pair = fields.next(), pair.count == 64 else { return nil }
            return .ec(curve: .ed25519, scalar: secret(pair.prefix(32)))
        case "ecdsa-sha2-nistp256", "ecdsa-sha2-nistp384", "ecdsa-sha2-nistp521":
            guard fields.next() != nil, fields.next() != nil, let scalar = fields.next() else { return nil }
            let curve: EllipticCurve =
                type.hasSuffix("256") ? .nistP256 : type.hasSuffix("384") ? .nistP384 : .nistP521
            return .ec(curve: curve, scalar: secret(scalar.drop { $0 == 0 }))
        default: return nil
        }
    }

    private static func secret(_ bytes: Slice<UnsafeRawBufferPointer>) -> Secret {
        Secret(UnsafeRawBufferPointer(rebasing: bytes))
    }

    private struct Fields {
        var rest: Slice<UnsafeRawBufferPointer>

        mutating func skip(_ text: String) -> Bool {
            guard rest.starts(with: text.utf8) else { return false }
            rest = rest.dropFirst(text.utf8.count)
            return true
        }

        mutating func number() -> Int? {
            guard rest.count >= 4 else { return nil }
            defer { rest = rest.dropFirst(4) }
            return rest.prefix(4).reduce(0) { $0 << 8 | Int($1) }
        }

        mutating func next() -> Slice<UnsafeRawBufferPointer>? {
            guard let length = number(), length <= rest.count else { return nil }
            defer { rest = rest.dropFirst(length) }
            return rest.prefix(length)
        }
    }
}
