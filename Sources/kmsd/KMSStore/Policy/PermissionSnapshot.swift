// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
package import GRDB

/// Everything that a caller may do with some subjects at one moment, apart from approvals.
package struct PermissionSnapshot: Codable, Sendable {
    package typealias Subject = ApprovalRecord.Subject

    /// The empty subject is the account.
    private var permissions: [Subject: Set<String>] = [:]

    package init(of principal: Principal, on subjects: Set<Subject>, in db: Database) throws {
        var principal = principal
        principal.guardedGroups = []
        for subject in subjects.union([Subject()]) {
            permissions[subject] = try Self.permissions(of: principal, on: subject, in: db)
        }
    }

    package var subjects: Set<Subject> { Set(permissions.keys) }

    /// Only the caller's roles in the account and in groups, which do not depend on the state of an object.
    package var roles: PermissionSnapshot {
        var roles = self
        roles.permissions = permissions.filter { $0.key.id == nil || $0.key.group != nil }
        return roles
    }

    package mutating func add(_ other: PermissionSnapshot) { permissions.merge(other.permissions) { $0.union($1) } }

    package func isStillHeld(by principal: Principal, in db: Database) throws -> Bool {
        let current = try PermissionSnapshot(of: principal, on: subjects, in: db).permissions
        return permissions.allSatisfy { $0.value.isSubset(of: current[$0.key] ?? []) }
    }

    private static func permissions(of principal: Principal, on subject: Subject, in db: Database) throws -> Set<String>
    {
        let account = principal.acctID
        if let id = subject.sobject {
            guard let object = try KeyStore.find(kid: id, account: account, in: db)?.object else { return [] }
            return allowed(Policy.Action.allCases) { try Policy.check(principal, may: $0, object) }
        }
        if let id = subject.app {
            guard let app = try AppStore.find(id: id, in: db), Policy.isVisible(app, to: principal) else { return [] }
            return allowed(Policy.Administration.allCases) { try Policy.check(principal, may: $0, app) }
        }
        if let id = subject.plugin {
            guard let plugin = try PluginStore.find(id: id, account: account, in: db) else { return [] }
            return allowed(Array(plugin.groups)) { _ in try Policy.check(principal, mayRun: plugin) }
        }
        let groups: [String] = subject.group.map { [$0] } ?? []
        var names = allowed(Policy.Administration.allCases) { try Policy.check(principal, may: $0, in: groups) }
        if subject.group.map(principal.sees) ?? principal.seesAllGroups { names.insert("see") }
        if let group = subject.group, case .app(let app) = principal {
            names.formUnion(AppPermission.allCases.filter { app.may($0, or: nil, in: group) }.map(\.rawValue))
        }
        return names
    }

    private static func allowed<Action>(_ actions: [Action], _ check: (Action) throws -> Void) -> Set<String> {
        Set(actions.filter { (try? check($0)) != nil }.map { "\($0)" })
    }
}
