// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSModel
internal import KMSSupport

/// Workload identity federation: Google exchanges another provider's token for its own (RFC 8693).
struct GoogleExternalAccount: TokenSource {
    /// The field `credential_source`.
    struct Source: Decodable {
        struct Format: Decodable {
            var type: String?
            var subject_token_field_name: String?
        }

        struct Executable: Decodable {}

        var file: String?
        var url: String?
        var headers: [String: SecretField]?
        var format: Format?
        var executable: Executable?
        var environment_id: String?
    }

    private enum Subject {
        case file(CredentialFile<Secret>)
        case url(TokenEndpoint, headers: [(name: String, value: Secret)], field: String?)
    }

    /// A JSON value of any type.
    private struct Field: Decodable {
        let text: Secret?

        init(from decoder: any Decoder) { text = try? SecretField(from: decoder).value }
    }

    let origin: String
    private let form: [(String, String)]
    private let subject: Subject
    private let exchange: TokenEndpoint
    let tokenFile: String?

    /// - Parameter isSource: its tokens are for an impersonation.
    init(_ fields: GoogleCredentialFields, _ slot: Configuration.Slot, isSource: Bool) throws(CredentialError) {
        typealias Fields = GoogleCredentialFields
        let audience = try Fields.required(fields.audience, "audience")
        origin = "the external account of \(audience)"
        subject = try Self.subject(Fields.required(fields.credential_source, "credential_source"), slot)
        exchange = try TokenEndpoint(Fields.required(fields.token_url, "token_url"), slot)
        tokenFile = fields.credential_source?.file
        var form = [
            ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"), ("audience", audience),
            ("scope", isSource ? GoogleImpersonation.sourceScope : GoogleImpersonation.scope),
            ("requested_token_type", "urn:ietf:params:oauth:token-type:access_token"),
            ("subject_token_type", try Fields.required(fields.subject_token_type, "subject_token_type")),
        ]
        if let project = fields.workforce_pool_user_project {
            var options = JSONText()
            options.add("userProject", project)
            form.append(("options", String(decoding: options.finish(), as: UTF8.self)))
        }
        self.form = form
    }

    private static func subject(_ source: Source, _ slot: Configuration.Slot) throws(CredentialError) -> Subject {
        guard source.executable == nil, source.environment_id == nil else {
            let kind = source.executable == nil ? "AWS" : "executable"
            throw CredentialError("has an \(kind) credential_source, which is not supported; use a file or url source")
        }
        let field =
            source.format?.type == "json"
            ? try GoogleCredentialFields.required(source.format?.subject_token_field_name, "subject_token_field_name")
            : nil
        if let path = source.file {
            do throws(CredentialError) {
                return .file(
                    try CredentialFile(path: path) { (content, _) throws(CredentialError) in
                        guard let token = token(in: content, field: field) else {
                            throw CredentialError("contains no token")
                        }
                        return token
                    })
            } catch {
                throw CredentialError("has an unusable credential_source: \(error)", isPermission: error.isPermission)
            }
        }
        let url = try GoogleCredentialFields.required(source.url, "credential_source.file or credential_source.url")
        let headers = (source.headers ?? [:]).map { (name: $0.key, value: $0.value.value) }
        return .url(try TokenEndpoint(url, slot, mayBeLocal: true), headers: headers, field: field)
    }

    private static func token(in content: Secret, field: String?) -> Secret? {
        guard let field else { return try? SecretText.word(content) }
        return (try? content.json(as: [String: Field].self))?[field]?.text
    }

    func reload() { if case .file(let file) = subject { file.reload() } }

    func token(deadline: Deadline) throws(BackendError) -> AccessToken {
        func exchanged(_ token: Secret) throws(BackendError) -> AccessToken {
            try exchange.post(form, secrets: [("subject_token", token)], deadline: deadline)
        }
        switch subject {
        case .file(let file): return try file.use(exchanged)
        case .url(let endpoint, let headers, let field):
            guard let token = Self.token(in: try endpoint.get(headers: headers, deadline: deadline), field: field)
            else {
                throw BackendError(
                    .unauthenticated, "login: the response of \(endpoint.url) contains no token",
                    remedy: "Check url and format in the file's credential_source.")
            }
            return try exchanged(token)
        }
    }
}
