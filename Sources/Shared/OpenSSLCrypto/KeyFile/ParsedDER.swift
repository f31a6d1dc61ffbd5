internal import COpenSSL
internal import KMSSupport

/// One ASN.1 object, read by one of OpenSSL's d2i functions.
enum ParsedDER {
    typealias Input = UnsafeMutablePointer<UnsafePointer<UInt8>?>

    static var sequenceTag: UInt8 { 0x30 }

    /// Windows pads its exports, and OpenSSL ignores that. A second object stays, because it would get lost.
    static func withoutPadding(_ der: Secret) -> Secret {
        der.withBytes { buffer in
            var (next, length, tag, kind) = (buffer.bytes, 0, CInt(0), CInt(0))
            guard ASN1_get_object(&next, &length, &tag, &kind, buffer.count) == V_ASN1_CONSTRUCTED,
                let next, let start = buffer.bytes, buffer.dropFirst(next - start + length).first != sequenceTag
            else { return der }
            return Secret(UnsafeRawBufferPointer(rebasing: buffer.prefix(next - start + length)))
        }
    }

    /// Gives `body` the object; nil when the bytes are anything else than one such object.
    ///
    /// - Parameter free: for the object, afterwards.
    static func with<Object, Result>(
        _ der: Secret, in context: LibraryContext, _ decode: (Input, Int) -> Object?, free: (Object) -> Void,
        _ body: (Object) -> Result?
    ) -> Result? {
        context.asDefault {
            der.withBytes { buffer in
                var next = buffer.bytes
                guard let object = decode(&next, buffer.count) else { return nil }
                defer { free(object) }
                guard next == buffer.bytes.map({ $0 + buffer.count }) else { return nil }
                return body(object)
            }
        }
    }
}
