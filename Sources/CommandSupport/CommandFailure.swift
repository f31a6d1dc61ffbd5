/// Why a command ends: a sentence, a remedy, and the exit code.
package struct CommandFailure: Error {
    /// The exit codes of `kmsctl --help` and kmsctl(1).
    package enum Code: Int32 {
        case refused = 1
        case input = 2
        case unreachable = 3
        case unauthenticated = 4
        case notFound = 5
        case issuance = 6

        /// Stable, for --json.
        package var name: String {
            switch self {
            case .refused: "refused"
            case .input: "input"
            case .unreachable: "unreachable"
            case .unauthenticated: "unauthenticated"
            case .notFound: "not_found"
            case .issuance: "issuance"
            }
        }
    }

    package var code: Code
    package var message: String
    package var remedy: String?
    /// The KMS answered, but not in a way that can be understood.
    package var isUnintelligible = false

    package init(_ code: Code, _ message: String, remedy: String? = nil) {
        self.code = code
        self.message = message
        self.remedy = remedy
    }

    /// Both, where they are no error.
    package var sentence: String {
        message.prefix(1).uppercased() + message.dropFirst() + "." + (remedy.map { " " + $0 } ?? "")
    }
}
