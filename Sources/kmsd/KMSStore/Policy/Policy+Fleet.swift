// SPDX-License-Identifier: Apache-2.0

/// The reports of web servers and renewers.
extension Policy {
    /// The groups in which an app may replace keys and certificates, as a renewer does.
    package static func managedGroups(of app: AppRecord) -> [String] {
        let shared = Shared(app)
        return app.groups.keys.filter { shared.may(.manage, or: .rotateSobjects, in: $0) }.sorted()
    }

    /// - Throws: 403 for a user, and for a renewer's report from an app that manages no keys.
    package static func checkReport(by principal: Principal, asRenewer: Bool) throws(KMSError) {
        guard case .app(let app) = principal else {
            throw .forbidden("Requested operation is not allowed: it needs the session of an app")
        }
        if asRenewer, managedGroups(of: app.value).isEmpty { throw needsManagement }
    }

    /// The groups whose servers and sites are visible; nil: all of the account.
    package static func fleetGroups(_ principal: Principal) throws(KMSError) -> [String]? {
        guard case .app(let app) = principal, !app.isAdministrative else { return principal.groups }
        let groups = managedGroups(of: app.value)
        guard !groups.isEmpty else { throw needsManagement }
        return groups
    }

    private static var needsManagement: KMSError {
        .forbidden("Requested operation is not allowed: an app needs the permission MANAGE or ROTATE_SOBJECTS")
    }
}
