// SPDX-License-Identifier: Apache-2.0
internal import Hummingbird
internal import KMSStore

/// /sys/v1/totp: users manage their own second factor. A session is not enough: each request needs all current factors.
struct TOTPController {
    let core: KMSCore

    func addRoutes(to routes: RouteTable) {
        routes.open(.post, "/sys/v1/totp/enroll") { request, context in
            let user = try await core.authenticateUser(request, for: .setup, context).user
            // A colon would end the issuer in the URI.
            let host = (request.head.authority ?? "").prefix { $0.isASCII && $0 != ":" && $0 != "[" }.prefix(64)
            return try .json(try Enrollment(core: core, user: user).begin(host: String(host)))
        }
        routes.open(.post, "/sys/v1/totp/disable") { request, context in
            let user = try await core.authenticateUser(request, for: .setup, context).user
            guard user.totpID != nil else { throw KMSError.noSecondFactor }
            try await core.changeSecondFactor(of: user, "disabled", context) { db in
                guard try !TOTPStore.isRequired(of: user.id, in: db) else {
                    throw KMSError.conflict("Your account requires a second factor, so you can only replace it")
                }
                try TOTPStore.remove(of: user.id, in: db)
            }
            return .noContent
        }
    }
}

extension KMSError {
    static var noSecondFactor: KMSError { conflict("The user has not set up two-factor authentication") }
}
