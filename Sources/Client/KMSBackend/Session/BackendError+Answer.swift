package import KMSSupport
package import KMSTransport

extension BackendError {
    package init(_ error: TransportError) {
        let kind: Kind =
            switch error.kind {
            case .resolution, .connection, .tls, .interrupted, .refused: .unavailable
            case .timedOut: .timedOut
            case .protocolViolation: .protocolViolation
            case .noMemory: .noMemory
            }
        self.init(kind, error.message + BackendError.note(error.trace))
        tlsFailure = error.tlsFailure
        let mayBeOwnSettings: Bool = error.kind == .tls && error.tlsFailure?.isFaultOfServer != true
        if mayBeOwnSettings || error.kind == .refused { cause = .localFailure }
    }

    /// The body is not quoted, because another server's page may repeat the credential.
    init(unrecognized response: HTTPResponse) {
        let type: String = response.contentType.isEmpty ? "" : " (\(response.text(message: response.contentType)))"
        self.init(
            .protocolViolation,
            "the response \(response.status)\(type) is not from the KMS; check the endpoint and any proxy before it"
                + BackendError.note(response.trace))
    }

    /// Where, how often and how long was asked, for the log.
    private static func note(_ trace: RequestTrace?) -> String { trace.map { " [\($0)]" } ?? "" }

    /// An answer that is not 2xx.
    ///
    /// - Parameters:
    ///   - dialect: understands the answer.
    ///   - doing: what was asked of the KMS, for the message.
    ///   - headers: Authorization headers of the request; a server that repeats one in its answer is not quoted.
    ///   - secrets: other secrets of the request; an answer that repeats a piece of one is not quoted.
    package init(
        _ response: HTTPResponse, _ dialect: any Dialect, doing: String, hiding headers: [Secret] = [],
        secrets: [Secret] = []
    ) {
        let said = response.text(dialect)
        var text = said
        if headers.contains(where: response.repeats) {
            text = "(not shown: the response contains the credential)"
        } else if secrets.contains(where: { $0.isQuoted(in: text) }) {
            text = "(not shown: the response contains request data)"
        }
        var answer = text.isEmpty ? "\(response.status)" : "\(response.status) \(text)"
        if let seconds = response.retryAfterSeconds { answer += " (retry after \(seconds) s)" }
        self.init(dialect.kind(of: response, said), "\(doing): \(answer)" + BackendError.note(response.trace))
        retryAfterSeconds = response.retryAfterSeconds
        remedy = dialect.remedy(for: response)
        cause = dialect.cause(of: response, said)
    }
}

extension BackendError.Kind {
    /// What a status means by itself.
    package init(status: Int) {
        self =
            switch status {
            case 401: .unauthenticated
            case 403, 423: .forbidden
            case 404: .notFound
            case 408: .timedOut
            case 409: .conflict
            // kmsd, of an encryption in parts that a restart has ended.
            case 410: .unavailable
            case 413: .tooLong
            case 400..<500 where status != 429: .invalid
            case 429: .throttled
            case 501: .unsupported
            case 500..<600: .unavailable
            // Redirects are not followed: they would carry the credential elsewhere.
            default: .protocolViolation
            }
    }
}

extension HTTPResponse {
    package var isSuccess: Bool { (200..<300).contains(status) }

    package mutating func wipeBody() { body.withUnsafeMutableBytes { Secret.wipe($0) } }

    /// The server's sentence, shortened, in one line.
    package func text(_ dialect: any Dialect) -> String { text(message: dialect.message(in: body)) }

    /// - Parameter message: the sentence in the body; nil if the body is the sentence.
    package func text(message: String?) -> String {
        let start = body.prefix(4_096)
        let text = message ?? String(decoding: start, as: UTF8.self)
        let characters = text.unicodeScalars.map { $0.properties.isControlOrFormat ? " " : Character($0) }
        let words = String(characters).split(separator: " ").joined(separator: " ")
        return words.count > 300 ? String(words.prefix(300)) + "…" : words
    }

    /// Whether the body has the credential of a header, without the scheme in front of it.
    fileprivate func repeats(_ header: Secret) -> Bool {
        header.withBytes { bytes in
            let credential = bytes.drop { $0 != 0x20 }.dropFirst()
            guard let first = credential.first, body.count >= credential.count else { return false }
            return body.indices.dropLast(credential.count - 1).contains { start in
                body[start] == first && body[start...].starts(with: credential)
            }
        }
    }
}

extension Unicode.Scalar.Properties {
    fileprivate var isControlOrFormat: Bool {
        switch generalCategory {
        case .control, .format, .lineSeparator, .paragraphSeparator, .surrogate, .privateUse, .unassigned: true
        default: false
        }
    }
}
