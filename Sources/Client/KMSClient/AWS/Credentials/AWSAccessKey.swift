internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport

/// What a request is signed with.
final class AWSAccessKey: Sendable {
    /// Not a secret; AWS names it in its own messages.
    let id: String
    private let secret: Secret
    /// Of temporary credentials.
    private let token: Secret?
    /// In seconds since 1970; nil: not known, or never.
    let end: Int64?
    /// The role that the key belongs to, for `kmsctl doctor`.
    let owner: String?

    init(id: String, secret: Secret, token: Secret? = nil, end: Int64? = nil, owner: String? = nil) {
        self.owner = owner
        self.id = id
        self.secret = secret
        self.token = token
        self.end = end
    }

    /// - Parameter text: `ID:SECRET` or `ID:SECRET:TOKEN`.
    convenience init(_ text: Secret) throws(BackendError) {
        // A secret can be wrapped. Several words before the colon are no ID, and must not be sent.
        let wordsInID = text.withBytes { bytes in
            bytes.prefix(while: { $0 != UInt8(ascii: ":") }).split(separator: UInt8(ascii: " ")).count
        }
        let word = (try? SecretText.word(text)) ?? text
        let parts = word.withBytes { bytes in
            bytes.split(separator: UInt8(ascii: ":"), maxSplits: 2, omittingEmptySubsequences: false).map { part in
                Secret(UnsafeRawBufferPointer(rebasing: part))
            }
        }
        guard wordsInID == 1, parts.count >= 2, AWSAccessKey.isID(parts[0].text), !parts[1].isEmpty else {
            throw BackendError(
                .unauthenticated,
                "this is not an AWS access key: write ID:SECRET, or ID:SECRET:TOKEN for temporary credentials")
        }
        self.init(id: parts[0].text, secret: parts[1], token: parts.count > 2 && !parts[2].isEmpty ? parts[2] : nil)
    }

    var isTemporary: Bool { token != nil }

    /// The seconds since 1970 of a time in UTC, such as `2026-01-02T03:04:05Z` or `2026-01-02T03:04:05.6+00:00`.
    static func expiry(_ text: String) -> Int64? { Timestamp(iso8601: text)?.seconds }

    static func isID(_ text: String) -> Bool {
        (1...128).contains(text.utf8.count)
            && text.utf8.allSatisfy { byte in
                let letter = byte | 0x20
                return (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(letter)
                    || (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte) || byte == UInt8(ascii: "_")
            }
    }

    /// Of a request to KMS.
    func headers(for operation: String, region: String) -> RequestHeaders {
        var headers = [
            ("Content-Type", Secret("application/x-amz-json-1.1")),
            ("X-Amz-Target", Secret("TrentService." + operation)),
        ]
        if let token { headers.append(("X-Amz-Security-Token", token)) }
        return RequestHeaders(headers, signer: signers.kept { signer(region, "kms") })
    }

    /// The headers of a form request to the Security Token Service.
    func formHeaders(region: String) -> RequestHeaders {
        var headers = [
            ("Content-Type", Secret("application/x-www-form-urlencoded; charset=utf-8")),
            ("Accept", Secret("text/xml")),
        ]
        if let token { headers.append(("X-Amz-Security-Token", token)) }
        return RequestHeaders(headers, signer: signer(region, "sts"))
    }

    /// One object for all requests: a connection that has it need not be told again.
    private let signers = Locked<RequestSigner?>(nil)

    private func signer(_ region: String, _ service: String) -> RequestSigner {
        RequestSigner(accessKeyID: Secret(id), secretKey: secret, region: region, service: service)
    }

    /// What an answer must not be quoted with.
    var secrets: [Secret] { [secret] + [token].compactMap(\.self) }
}
