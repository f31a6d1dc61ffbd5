// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSSupport
import KMSTransport

/// A KMS that may derive credentials for a server's services.
package protocol ServiceCredentialIssuer {
    /// Returns nil for DSM, and for a kmsd that is too old.
    func deriveCredential(for scope: ServiceScope) throws -> Secret?
    func accepts(_ credential: Secret) throws -> Bool
    func endCredential(withID id: String) throws
}

extension AdminClient: ServiceCredentialIssuer {
    package func deriveCredential(for scope: ServiceScope) throws -> Secret? {
        try ifFleetIsKnown {
            let doing = "deriving the credential of \(scope.service)"
            return Secret(
                try send(.post, ServiceScope.path, body: scope, doing: doing, as: ServiceScope.Issued.self).api_key)
        }
    }

    package func endCredential(withID id: String) throws {
        try send(.delete, ServiceScope.path + "/" + Self.escaped(id), doing: "ending a service's credential")
    }
}
