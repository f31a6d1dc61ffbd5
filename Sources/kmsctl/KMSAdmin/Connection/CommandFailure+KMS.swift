// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSBackend
import KMSClient
import KMSTransport

extension CommandFailure {
    /// - Parameter remedy: for a refusal of what was asked.
    package init(_ error: BackendError, _ slot: Configuration.Slot, remedy: (Remedies) -> String) {
        self.init(Code(error.kind), error.message, remedy: remedy(slot.remedies))
        if code == .unreachable { self.remedy = slot.remedies.unavailable }
        if code == .invalidResponse { self.remedy = "Check that the endpoint matches the configured backend." }
        let isTransit = slot.backend == "openbao"
        if isTransit, error.tlsFailure == .unknownCA {
            self.remedy = "For kmsctl, set BAO_CACERT or VAULT_CACERT to that file."
        }
        if let exact = error.remedy { self.remedy = exact }
        if isTransit, code == .unauthenticated,
            let variable = ["BAO_TOKEN", "VAULT_TOKEN"].first(where: { Environment.value($0) != nil })
        {
            self.remedy = "Check the token in \(variable), if this command uses it. \(self.remedy ?? "")"
        }
    }

    package static func unintelligible(_ doing: String, _ target: Target, cause: (any Error)? = nil) -> CommandFailure {
        let detail = cause.map { ": " + Output.printable(FortanixDSM.describe(decodingError: $0)) } ?? ""
        return CommandFailure(
            .invalidResponse, "\(doing): invalid response from \(target.endpoint)\(detail)",
            remedy: "Check that the endpoint is a KMS.")
    }

    package static func notLoggedIn(_ message: String) -> CommandFailure {
        CommandFailure(
            .unauthenticated, message, remedy: "Run `kmsctl login --user EMAIL`, or specify --api-key-file FILE.")
    }
}

extension CommandFailure.Code {
    init(_ kind: BackendError.Kind) {
        self =
            switch kind {
            case .unauthenticated: .unauthenticated
            case .notFound: .notFound
            case .unavailable, .timedOut, .throttled: .unreachable
            case .protocolViolation: .invalidResponse
            case .forbidden, .conflict, .invalid, .tooLong, .unsupported, .noMemory, .cancelled: .refused
            }
    }
}

extension HTTPResponse {
    /// For a message. The query may be anything, and is nobody's business.
    package func redirection(to address: String) -> String {
        let place = Output.printable(String(address.prefix { $0 != "?" }.prefix(200)))
        return "redirects to \(place) (HTTP \(status)); the redirect was not followed"
    }
}
