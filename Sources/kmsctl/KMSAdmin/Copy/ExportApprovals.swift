// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSBackend
import KMSModel
import KMSSupport
import KMSTransport

/// The caller's approval requests for exports. The KMS keeps them, so a later run finds them again.
package final class ExportApprovals {
    package struct Request: Listed {
        package var request_id: String
        package var status: String
        var operation: String
        package var description: String?
        package var body: JSONValue?
        package var expiry: Timestamp
        /// When the result was read. Only kmsd reports it.
        var started_at: Timestamp?

        package static var list: ObjectList { .approvals }
        package var listedID: String? { request_id }
        package var listedName: String? { nil }

        var isPending: Bool { status == "PENDING" }
        var isApproved: Bool { status == "APPROVED" && started_at == nil }
        package var isDenied: Bool { status == "DENIED" }

        fileprivate var path: String { "\(Self.list.path)/\(AdminClient.escaped(request_id))" }

        fileprivate var kid: String? {
            guard case .object(let fields)? = body, case .text(let kid)? = fields["kid"] else { return nil }
            return kid
        }
    }

    /// The response to the approved request. Its body is the key, or the reason for a refusal.
    private struct Delivery: Decodable {
        var value: Secret?
        var reason: String?

        private enum CodingKeys: CodingKey { case body }

        init(from decoder: any Decoder) throws {
            let container = try decoder.container(keyedBy: CodingKeys.self)
            guard var bytes = (try? container.decode(Sobject.self, forKey: .body))?.value else {
                reason = try? container.decode(String.self, forKey: .body)
                return
            }
            value = bytes.withUnsafeBytes { Secret($0) }
            bytes.withUnsafeMutableBytes { Secret.wipe($0) }
        }
    }

    /// The start of each request's description.
    package static var purposePrefix: String { "kmsctl key copy to " }

    private static var operation: String { "/crypto/v1/keys/export" }

    private let client: AdminClient
    private let clock: () -> Timestamp
    private var requestsByKey: [String?: [Request]]?
    private var guardedGroups: [String: Bool?] = [:]

    init(_ client: AdminClient, clock: @escaping () -> Timestamp) { (self.client, self.clock) = (client, clock) }

    /// Whether the key's group has an approval policy; nil if the caller cannot read the group.
    func isGuarded(_ key: Sobject) throws -> Bool? {
        let id = key.groupID ?? ""
        if let known = guardedGroups[id] { return known }
        var isGuarded: Bool?
        do {
            let path = "\(ObjectList.groups.path)/\(AdminClient.escaped(id))"
            isGuarded = try client.get(path, doing: "reading the group", as: GroupResponse.self).needsApproval
        } catch let failure as CommandFailure where !failure.endsRun {}
        guardedGroups.updateValue(isGuarded, forKey: id)
        return isGuarded
    }

    /// The unexpired request for this key. An approval for another purpose is not used.
    package func find(_ key: Sobject, purpose: String) throws -> Request? {
        if requestsByKey == nil {
            var caller = client.appID
            if case .user(let email, let id) = client.identity { caller = try id ?? client.user(email).userID }
            let own = try client.all(Request.self, where: [("requester", caller ?? "")])
            requestsByKey = Dictionary(grouping: own.filter { $0.operation == Self.operation }, by: \.kid)
        }
        let found = requestsByKey?[key.kid]?.filter { $0.description == purpose && $0.expiry > clock() } ?? []
        return found.first(where: \.isApproved) ?? found.first(where: \.isPending) ?? found.first(where: \.isDenied)
    }

    package func create(_ key: Sobject, purpose: String) throws -> Request {
        let draft: [String: JSONValue] = [
            "method": .text("POST"), "operation": .text(Self.operation), "description": .text(purpose),
            "body": .object(["kid": .text(key.keyID.text)]),
        ]
        return try client.send(.post, Request.list.path, body: draft, doing: "requesting approval", as: Request.self)
    }

    /// Reads the key, which works once, and deletes the request. Returns nil if the request needs more votes again.
    func consume(_ request: Request) throws -> Secret? {
        let doing = "reading the result of approval request \(request.request_id)"
        do {
            guard var bytes = try result(of: request, doing: doing) else { return nil }
            var data = Data(bytes)
            defer {
                bytes.withUnsafeMutableBytes { Secret.wipe($0) }
                data.withUnsafeMutableBytes { Secret.wipe($0) }
            }
            let delivery = try? JSONDecoder().decode(Delivery.self, from: data)
            guard let value = delivery?.value else {
                throw CommandFailure(.refused, "\(doing): \(delivery?.reason ?? "the response has no key")")
            }
            delete(request)
            return value
        } catch var failure as CommandFailure where !failure.endsRun {
            delete(request)
            failure.remedy = "Run the command again to request a new approval."
            throw failure
        }
    }

    private func result(of request: Request, doing: String) throws -> [UInt8]? {
        do {
            return try client.sendRaw(.post, request.path + "/result", body: nil, doing: doing)
        } catch let failure as CommandFailure where failure.isRefusal {
            // The policy may have changed, or an approver may have lost its vote.
            guard try client.get(request.path, doing: doing, as: Request.self).isPending else { throw failure }
            return nil
        }
    }

    /// A KMS may keep the result with the request, and kmsd limits the number of a caller's requests.
    private func delete(_ request: Request) {
        do {
            try client.send(.delete, request.path, doing: "deleting the approval request")
        } catch {
            Output.note("the used approval request \(request.request_id) could not be deleted")
        }
    }
}
