// SPDX-License-Identifier: Apache-2.0
internal import COpenSSL
internal import KMSSupport

/// An OCSP response (RFC 6960). Its signature and dates are not checked.
package struct OCSPResponse {
    /// The DER serial numbers of the certificates whose status it has.
    private let serialNumbers: [[UInt8]]

    /// Returns nil unless the bytes are a successful response.
    package init?(der: [UInt8], in context: LibraryContext) {
        let found: [[UInt8]]? = ParsedDER.with(
            Secret(der), in: context, { d2i_OCSP_RESPONSE(nil, $0, $1) }, free: { OCSP_RESPONSE_free($0) }
        ) { response in
            guard let basic = OCSP_response_get1_basic(response) else { return nil }
            defer { OCSP_BASICRESP_free(basic) }
            return (0..<max(0, OCSP_resp_count(basic))).compactMap { Self.serialNumber(of: OCSP_resp_get0(basic, $0)) }
        }
        guard let found else { return nil }
        serialNumbers = found
    }

    package func isAbout(_ certificate: Certificate) -> Bool { serialNumbers.contains(certificate.serialNumber) }

    private static func serialNumber(of status: OpaquePointer?) -> [UInt8]? {
        var number: ASN1MutableStringPointer?
        guard let status, OCSP_id_get0_info(nil, nil, nil, &number, OCSP_SINGLERESP_get0_id(status)) == 1 else {
            return nil
        }
        return try? DER.encode("a serial number") { i2d_ASN1_INTEGER(number, $0) }
    }
}
