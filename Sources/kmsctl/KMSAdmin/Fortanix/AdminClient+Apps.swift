// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSSupport
import KMSTransport

/// The apps that kmsctl creates for web servers and renewers.
extension AdminClient {
    /// - Parameter model: an app whose address restriction the new one gets.
    func createApp(_ name: String, type: String, grant: [String: [String]], like model: App? = nil) throws -> App {
        var request = AppRequest(name: name)
        if case .whitelist? = model?.ipAddressPolicy { request.ipAddressPolicy = model?.ipAddressPolicy }
        request.appType = type
        request.interface = "PKCS11"
        request.secretSize = AppRequest.defaultSecretSize
        request.addGroups = .permissions(grant)
        request.defaultGroup = grant.keys.first
        return try send(.post, "/sys/v1/apps", body: request, doing: "creating app \"\(name)\"", as: App.self)
    }

    package func apiKey(of app: App) throws -> Secret {
        guard let secret = try credential(of: app).credential.secret else {
            throw CommandFailure(
                .refused, "app \"\(app.name)\" does not log in with an API key", remedy: "Choose another name.")
        }
        return Secret(APIKey.text(app: app.appID, secret: secret))
    }

    func credential(of app: App) throws -> AppCredentialResponse {
        try get(path(of: app) + "/credential", doing: "reading the API key", as: AppCredentialResponse.self)
    }

    func delete(_ app: App) throws { try send(.delete, path(of: app), doing: "deleting app \"\(app.name)\"") }

    func path(of app: App) -> String { "/sys/v1/apps/\(Self.escaped(app.appID))" }
}
