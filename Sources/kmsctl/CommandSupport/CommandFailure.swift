import FortanixAPI
import KMSChains

/// The error of every command, agent and step of doctor: a sentence, a remedy, and the exit code.
package struct CommandFailure: Error {
    package enum Code: String, Codable, Sendable {
        case refused, unreachable, unauthenticated, notFound, invalidResponse
        /// An option, a file or a setting is wrong.
        case input
        /// The ACME client obtained no usable certificate.
        case issuance
        /// Key and certificate are not what the host needs.
        case data
        case cannotCreate, output
        /// The run was interrupted, or another agent is writing.
        case temporary

        /// The exit codes, and their stable names in JSON. Agents use those of sysexits.h.
        package var exit: (command: (status: Int32, name: String), agent: (status: Int32, name: String)) {
            switch self {
            case .refused: ((1, "refused"), (77, "refused"))
            case .invalidResponse: ((1, "refused"), (76, "protocol"))
            case .input: ((2, "input"), (78, "configuration"))
            case .data: ((2, "input"), (65, "data"))
            case .cannotCreate: ((2, "input"), (73, "cannot_create"))
            case .output: ((2, "input"), (74, "output"))
            case .unreachable: ((3, "unreachable"), (69, "unavailable"))
            case .temporary: ((3, "temporary"), (75, "temporary"))
            case .unauthenticated: ((4, "unauthenticated"), (77, "refused"))
            case .notFound: ((5, "not_found"), (66, "not_found"))
            case .issuance: ((6, "issuance"), (65, "data"))
            }
        }
    }

    /// What a caller may branch on besides the code.
    package enum Cause: Sendable, Equatable {
        /// The KMS lacks the operation.
        case unsupported
        case refusal(KnownRefusal)
        case invalidRequest
        /// The credential lacks a permission.
        case denied
        /// The object was deleted, its name is mistyped, or the app lost its group.
        case unseen(String)
        /// The object is disabled or at the end of its life.
        case ended(String)
        /// Several polls confirm that the object is gone, so an agent removes its entry.
        case withdrawn
        /// The CA could not validate these names. The list is empty if the ACME client has named none.
        case failedChallenge([String])
        /// The CA issues no certificate for these names, or their challenges could not be set up.
        case refusedNames([String])
        /// The CA has responded that it will not revoke the certificate for this account.
        case refusedRevocation
        /// The CA's chain would serve fewer clients than the current one.
        case downgrade
        /// There is nothing to do, so a step or a site is skipped.
        case notApplicable
    }

    package var code: Code
    package var cause: Cause?
    package var message: String
    package var remedy: String?

    package init(_ code: Code, _ message: String, cause: Cause? = nil, remedy: String? = nil) {
        (self.code, self.cause, self.message, self.remedy) = (code, cause, message, remedy)
    }

    /// Other errors come from OpenSSL, and concern a key or a certificate.
    package init(_ error: any Error) {
        let problem = error as? ChainProblem
        self =
            error as? CommandFailure ?? CommandFailure(.data, problem?.message ?? "\(error)", remedy: problem?.remedy)
    }

    /// Whether the server responded without a usable result.
    package var isRefusal: Bool { code == .refused || code == .invalidResponse }

    /// Whether requests for other objects would fail too.
    package var endsRun: Bool { code == .unreachable || code == .unauthenticated }

    /// Both, where they are no error.
    package var sentence: String {
        message.prefix(1).uppercased() + message.dropFirst() + "." + (remedy.map { " " + $0 } ?? "")
    }
}
