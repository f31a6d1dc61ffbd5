internal import CCurl
package import KMSSupport

/// Signs requests by AWS's Signature Version 4, which libcurl makes.
package final class RequestSigner: Sendable {
    /// `aws:amz:REGION:SERVICE`, as CURLOPT_AWS_SIGV4 wants it.
    private let scope: String
    private let accessKeyID: Secret
    private let secretKey: Secret

    package init(accessKeyID: Secret, secretKey: Secret, region: String, service: String) {
        scope = "aws:amz:\(region):\(service)"
        self.accessKeyID = RequestSigner.terminated(accessKeyID)
        self.secretKey = RequestSigner.terminated(secretKey)
    }

    /// With a zero at its end.
    private static func terminated(_ text: Secret) -> Secret {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(text.count + 1)
        text.withBytes { bytes.append(contentsOf: $0) }
        bytes.append(0)
        return Secret(copying: &bytes)
    }

    /// libcurl copies the credential.
    func apply(to option: OptionSetter) throws(TransportError) {
        do throws(TransportError) {
            try option.set(CURLOPT_AWS_SIGV4, scope)
        } catch {
            throw TransportError(
                .refused,
                "this libcurl cannot sign requests for AWS; install one that supports curl --aws-sigv4",
                wasNeverSent: true)
        }
        try accessKeyID.withBytes { bytes throws(TransportError) in
            try option.set(CURLOPT_USERNAME, pointer: bytes.baseAddress)
        }
        try secretKey.withBytes { bytes throws(TransportError) in
            try option.set(CURLOPT_PASSWORD, pointer: bytes.baseAddress)
        }
        // Among the request's own headers it would be signed, and proxies change it.
        try option.set(CURLOPT_USERAGENT, "kms-pkcs11")
        // libcurl 8.14 refuses to sign with this option. AWS's requests have no names in their paths.
        try option.set(CURLOPT_PATH_AS_IS, 0)
    }

    /// Requests of the handle are no longer signed.
    static func remove(from option: OptionSetter) throws(TransportError) {
        for text in [CURLOPT_AWS_SIGV4, CURLOPT_USERNAME, CURLOPT_PASSWORD, CURLOPT_USERAGENT] {
            try option.set(text, pointer: nil)
        }
        // CURLAUTH_BASIC, the default.
        try option.set(CURLOPT_HTTPAUTH, 1)
        try option.set(CURLOPT_PATH_AS_IS, 1)
    }
}
