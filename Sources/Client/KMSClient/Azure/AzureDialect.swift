// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import KMSBackend
internal import KMSTransport

/// The login and the errors of Azure.
struct AzureDialect: OAuthDialect {
    let source: (any TokenSource)?
    let loginCheck: String
    let resource: String

    var tokenForm: CredentialForm { .jwt }
    var tokenCommand: String { "az account get-access-token --resource \(resource)" }

    /// Managed HSM can have only the outer code.
    private func code(_ response: HTTPResponse) -> String? {
        AzureFailure.detail(in: response.body).flatMap { $0.innererror?.code ?? $0.code }
    }

    func message(in body: [UInt8]) -> String? {
        AzureFailure.detail(in: body).map {
            [$0.innererror?.code ?? $0.code, $0.message].compactMap(\.self).joined(separator: ": ")
        }
    }

    func kind(of response: HTTPResponse, _ message: String) -> BackendError.Kind { .init(status: response.status) }

    func cause(of response: HTTPResponse, _ message: String) -> BackendError.Cause? {
        switch code(response) {
        case let code? where code.hasPrefix("ForbiddenBy") || code == "AccessDenied": .accessRule
        case "KeyDisabled": .keyDisabled
        case "KeyExpired", "KeyNotYetValid": .keyState
        default: nil
        }
    }

    func remedy(for response: HTTPResponse) -> String? {
        guard response.status != 429 else {
            return "The vault's quota is exhausted. Enable TLS session resumption, or spread the keys over more vaults."
        }
        return switch code(response) {
        case "ForbiddenByRbac":
            "Assign the identity a role for this action: Key Vault Crypto User reads and signs, and Key Vault Crypto Officer"
                + " manages keys. A new role assignment can take 10 minutes. Listing needs it on the whole vault; the keys"
                + " setting avoids that. With a role on single keys, a mistyped name also causes this error."
        case "AccessDenied" where resource.hasPrefix("https://managedhsm."):
            "Assign the identity the role Managed HSM Crypto User for the key: az keyvault role assignment create."
        case "ForbiddenByPolicy", "AccessDenied":
            "Add the key permission to the vault's access policy: az keyvault set-policy --key-permissions get list sign."
        case "ForbiddenByFirewall", "ForbiddenByConnection":
            "Allow this machine in the vault's firewall (az keyvault network-rule add), or use its private endpoint."
        case "KeyDisabled": "Enable the key: kmsctl key enable NAME/VERSION."
        case "KeyExpired", "KeyNotYetValid":
            "Change the key's dates (az keyvault key set-attributes). A certificate's key expires with the certificate."
                + " After a renewal with a new key, write the key reference again."
        case "KeyOperationForbidden": "Permit the operation for the key: az keyvault key set-attributes --ops."
        case "ObjectIsDeletedButRecoverable", "ObjectIsBeingDeleted":
            "Choose another name, or recover or purge the deleted key: az keyvault key recover, az keyvault key purge."
        default: nil
        }
    }
}

struct AzureFailure: Decodable {
    struct Cause: Decodable { var code: String? }

    struct Detail: Decodable {
        var code: String?
        var message: String?
        var innererror: Cause?
    }

    var error: Detail

    static func detail(in body: [UInt8]) -> Detail? {
        (try? JSONDecoder().decode(AzureFailure.self, from: Data(body)))?.error
    }
}
