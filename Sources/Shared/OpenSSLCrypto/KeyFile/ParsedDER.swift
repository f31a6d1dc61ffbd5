internal import COpenSSL
internal import KMSSupport

/// One ASN.1 object, read by one of OpenSSL's d2i functions.
enum ParsedDER {
    typealias Input = UnsafeMutablePointer<UnsafePointer<UInt8>?>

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
