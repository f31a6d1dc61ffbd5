// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import FoundationEssentials
internal import GRDB
internal import KMSModel
internal import KMSStore

/// What a reviewer needs to understand a request, and often has no permission to look up.
///
/// An ID in the request is resolved only if the requester can see its owner, so a request is no way to look things up.
struct ApprovalDetails {
    private static var maxNames: Int { 256 }

    private let review: ApprovalReview
    private let body: JSONValue?
    private let requester: Principal?
    private let db: Database

    private var record: ApprovalRecord { review.record }

    init(_ review: ApprovalReview, body: JSONValue?, in db: Database) throws {
        self.review = review
        self.body = body
        self.db = db
        let id = review.record.requester.id ?? ""
        if let app = try AppStore.find(id: id, in: db) {
            requester = .app(Shared(app))
        } else {
            requester = try UserStore.find(id: id, account: review.record.acctID, in: db).map { .user(Shared($0)) }
        }
    }

    /// The current and the proposed approvers whose password an administrator chose.
    func approversWithAssignedPassword() throws -> [String]? {
        let proposed = try proposedApprovers.filter { try requested($0) != nil }
        return try ApproverStore.withAssignedPassword(
            review.reviewerIDs.union(proposed), account: record.acctID, in: db)
    }

    /// The names of users, apps, groups, objects and plugins, by ID.
    func names(forReviewer: Bool) throws -> [String: String] {
        var names: [String: String] = [:]
        for id in record.groups + (review.reviewers + record.approvers).compactMap(\.id) {
            names[id] = try (forReviewer ? find(id) : requested(id))?.name
        }
        let ids: [String] = try proposedApprovers + record.subjects.compactMap(\.id) + idsInBody()
        for id in ids.prefix(Self.maxNames) where names[id] == nil { names[id] = try requested(id)?.name }
        return names
    }

    /// The policies that apply, by group ID.
    func policies() throws -> [String: ApprovalPolicy] {
        var policies: [String: ApprovalPolicy] = [:]
        for id in record.groups {
            policies[id] = try GroupStore.find(id: id, account: record.acctID, in: db)?.approvalPolicy
        }
        return policies
    }

    /// The values that a PATCH would replace.
    func currentValues() throws -> [String: JSONValue]? {
        guard record.method == "PATCH", case .object(let changed)? = body,
            let target = try requested(ResultKind.lastSegment(of: record.operation).lowercased())
        else { return nil }
        let fields = try JSONDecoder().decode([String: JSONValue].self, from: JSONEncoder().encode(target.fields))
        return fields.filter { changed[$0.key] != nil && $0.key != "value" }
    }

    private var proposedApprovers: [String] {
        guard case .set(let policy)? = ApprovalBody.policyChange(in: body) else { return [] }
        return Array(policy.approvers.sorted().prefix(Self.maxNames))
    }

    /// An ID can be a value or the name of a field, so this looks at every JSON string.
    private func idsInBody() throws -> [String] {
        let strings = Array(try JSONEncoder().encode(body)).split(separator: UInt8(ascii: "\""))
        let texts = strings.filter { $0.count == 36 }.map { String(decoding: $0, as: UTF8.self).lowercased() }
        return Set(texts).filter { UUID(uuidString: $0) != nil }.sorted()
    }

    private struct Entity {
        var name: String?
        var fields: any Encodable
        var isVisible: (Principal) -> Bool
    }

    private func requested(_ id: String) throws -> Entity? {
        guard let requester, let entity = try find(id), entity.isVisible(requester) else { return nil }
        return entity
    }

    private func find(_ id: String) throws -> Entity? {
        let account = record.acctID
        if let user = try UserStore.find(id: id, account: account, in: db) {
            return Entity(name: user.email, fields: user.wire) { Policy.isVisible(user, to: $0) }
        }
        if let app = try AppStore.find(id: id, in: db), app.acctID == account {
            let fields = app.wire(withPermissions: true, lastUse: .never)
            return Entity(name: app.name, fields: fields) { Policy.isVisible(app, to: $0) }
        }
        if let group = try GroupStore.find(id: id, account: account, in: db) {
            return Entity(name: group.name, fields: group) { $0.sees(group: id) }
        }
        if let object = try KeyStore.find(kid: id, account: account, orDeleted: true, in: db)?.object {
            return Entity(name: object.name, fields: object) { Policy.isVisible(object, to: $0) }
        }
        guard let plugin = try PluginStore.find(id: id, account: account, in: db) else { return nil }
        return Entity(name: plugin.name, fields: [String: String]()) { Policy.isVisible(plugin, to: $0) }
    }
}
