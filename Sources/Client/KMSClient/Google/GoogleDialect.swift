// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import KMSBackend
internal import KMSTransport

/// The login and the errors of Google.
struct GoogleDialect: OAuthDialect {
    let source: (any TokenSource)?
    let loginCheck: String
    var tokenForm: CredentialForm { .googleToken }
    let tokenCommand: String = "gcloud auth print-access-token"
    let headers: RequestHeaders?

    func message(in body: [UInt8]) -> String? {
        GoogleFailure.status(in: body).map {
            [$0.status, $0.cause, $0.message].compactMap(\.self).joined(separator: ": ")
        }
    }

    func kind(of response: HTTPResponse, _ message: String) -> BackendError.Kind {
        GoogleFailure.status(in: response.body)?.status == "FAILED_PRECONDITION"
            ? .forbidden : .init(status: response.status)
    }

    func cause(of response: HTTPResponse, _ message: String) -> BackendError.Cause? {
        let failure = GoogleFailure.status(in: response.body)
        return switch (failure?.status, failure?.cause) {
        case (_, "ACCESS_TOKEN_SCOPE_INSUFFICIENT"), (_, "SERVICE_DISABLED"), (_, "USER_PROJECT_DENIED"),
            (_, "BILLING_DISABLED"), (_, "VPC_SERVICE_CONTROLS"), (_, "SECURITY_POLICY_VIOLATED"):
            .accessRule
        case (_, "KEY_DISABLED"): .keyDisabled
        case ("FAILED_PRECONDITION", _): .keyState
        // Only the message tells that the request was damaged.
        default: response.status == 400 && message.contains("checksum") ? .wrongChecksum : nil
        }
    }

    /// A plain lack of permission has none, so that the caller's remedy names the role.
    func remedy(for response: HTTPResponse) -> String? {
        let failure = GoogleFailure.status(in: response.body)
        return switch (failure?.status, failure?.cause) {
        case (_, "ACCESS_TOKEN_SCOPE_INSUFFICIENT"):
            "Give the machine the access scope cloud-platform: gcloud compute instances set-service-account --scopes."
        case (_, "SERVICE_DISABLED"):
            "Enable the API in the caller's project: gcloud services enable cloudkms.googleapis.com."
        case (_, "USER_PROJECT_DENIED"): "Grant roles/serviceusage.serviceUsageConsumer on the quota project."
        case (_, "BILLING_DISABLED"): "Enable billing for the key's project: gcloud billing projects link."
        case (_, "VPC_SERVICE_CONTROLS"), (_, "SECURITY_POLICY_VIOLATED"):
            "Add an ingress rule for this caller to the VPC Service Controls perimeter of the key's project."
        case (_, "KEY_DISABLED"): "Enable the version: kmsctl key enable NAME/VERSION."
        case ("FAILED_PRECONDITION", _): Self.stateRemedy
        case ("ALREADY_EXISTS", _): "Choose another name. Google keeps the name of a destroyed key."
        case ("RESOURCE_EXHAUSTED", _): "The project's quota is exhausted. Raise it, or enable TLS session resumption."
        default: nil
        }
    }

    static var stateRemedy: String {
        "Check the key's versions (gcloud kms keys versions list), then enable or restore one, or create a new one."
            + " To enable one: kmsctl key enable NAME/VERSION."
    }
}

struct GoogleFailure: Decodable {
    struct Violation: Decodable { var type: String? }

    struct Detail: Decodable {
        var reason: String?
        var violations: [Violation]?
    }

    struct Status: Decodable {
        var status: String?
        var message: String?
        var details: [Detail]?

        var cause: String? {
            details?.lazy.compactMap { $0.reason ?? $0.violations?.first?.type }.first
                ?? (message?.hasPrefix("Billing is disabled") == true ? "BILLING_DISABLED" : nil)
        }
    }

    var error: Status

    static func status(in body: [UInt8]) -> Status? {
        (try? JSONDecoder().decode(GoogleFailure.self, from: Data(body)))?.error
    }
}
