internal import FortanixAPI
internal import KMSModel
internal import OpenSSLCrypto

extension Sobject {
    /// When it ends: by its own date, or as a certificate by what that says. nil: never.
    ///
    /// - Parameter context: reads certificates.
    func end(in context: LibraryContext) -> Timestamp? {
        var ends = [deactivationDate].compactMap(\.self)
        if objType == .certificate, let value,
            let validity = try? Certificate(der: Array(value), in: context).validity(in: context)
        {
            ends.append(Timestamp(seconds: validity.upperBound))
        }
        return ends.min()
    }
}
