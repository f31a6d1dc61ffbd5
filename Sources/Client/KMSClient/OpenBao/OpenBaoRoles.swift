// SPDX-License-Identifier: Apache-2.0
package import KMSBackend
package import KMSModel
package import KMSSupport
internal import KMSTransport

extension OpenBaoTransit: RoleAdministration {
    struct Mount: Decodable {
        let type: String
        let description: String?
    }

    // MARK: The cluster

    package func nodes(deadline: Deadline) -> [String] {
        struct Status: Decodable {
            struct Node: Decodable { let api_address: String? }

            let nodes: [Node]?
        }
        let doing: String = "list the nodes"
        // Only the leader answers this, so the response has its index.
        guard let response = try? write(.get, "/v1/sys/ha-status", doing: doing, deadline: deadline) else { return [] }
        return (try? WireJSON.decode(Status.self, response, doing: doing))?.nodes?.compactMap(\.api_address) ?? []
    }

    package func memberCount(deadline: Deadline) throws(BackendError) -> Int? {
        struct Raft: Decodable {
            struct Members: Decodable { let servers: [Member] }
            struct Member: Decodable {}
            let config: Members
        }
        do throws(BackendError) {
            let answer: OpenBaoAnswer<Raft> = try session.get(
                "/v1/sys/storage/raft/configuration", doing: "read sys/storage/raft/configuration", deadline: deadline)
            return answer.data.config.servers.count
        } catch {
            guard error.kind == .notFound || error.kind == .invalid else { throw error }
            return nil
        }
    }

    // MARK: Groups

    package func groups(deadline: Deadline) throws(BackendError) -> [KeyGroup] {
        try mounts("sys/mounts", deadline).filter { $0.mount.type == "transit" }.map {
            KeyGroup(
                name: $0.path, isOwn: $0.mount.description == OpenBaoAccess.groupDescription)
        }
    }

    package func createGroup(_ name: String, deadline: Deadline) throws(BackendError) {
        let doing: String = "create the Transit mount \(name)"
        if let other = try mounts("sys/mounts", deadline).first(where: { $0.path == name }) {
            throw BackendError(
                .conflict, "\(doing): a mount of the type \(other.mount.type) has that path",
                remedy: "Choose another group name.")
        }
        let description =
            name.hasPrefix(KeyGroup.authorityPrefix)
            ? OpenBaoAccess.authorityDescription : OpenBaoAccess.groupDescription
        try enable("sys/mounts/\(name)", type: "transit", description, doing: doing, deadline)
    }

    package func deleteUnusedGroup(_ name: String, deadline: Deadline) throws(BackendError) {
        guard try groups(deadline: deadline).contains(where: { $0.name == name && $0.isOwn }),
            try !holders(deadline: deadline).contains(where: { $0.group == name }),
            try OpenBaoTransit(self, mount: name).names(after: "", limit: 1, deadline).isEmpty
        else { return }
        try write(.delete, path.whole("sys/mounts/\(name)"), doing: "delete the mount \(name)", deadline: deadline)
    }

    // MARK: Holders

    package func holders(deadline: Deadline) throws(BackendError) -> [RoleHolder] {
        let own = try mounts("sys/auth", deadline).compactMap {
            OpenBaoAccess(authMount: $0.path, description: $0.mount.description ?? "")?.holder
        }
        // A server of `server add --print` has an auth mount that kmsctl has not created.
        let known = Set(own)
        return try own + serversWithReports(deadline).filter { !known.contains($0) }
    }

    package func checkNames(of holder: RoleHolder, deadline: Deadline) throws(BackendError) {
        let access: OpenBaoAccess = OpenBaoAccess(holder)
        func conflict(_ what: String) -> BackendError {
            BackendError(
                .conflict, "\(what) exists, and kmsctl has not created it for \"\(holder.name)\"",
                remedy: "Choose another name. To write the policies yourself, add --print.")
        }
        if let mount = try authMount(of: access, deadline), mount.description != access.authDescription {
            throw conflict("the auth mount \(access.authMount)")
        }
        for role in holder.roles where try policy(access.policyName(role), deadline)?.hasPrefix(access.marker) == false
        {
            throw conflict("the policy \(access.policyName(role))")
        }
    }

    package func create(_ holder: RoleHolder, deadline: Deadline) throws(BackendError) {
        let access: OpenBaoAccess = OpenBaoAccess(holder)
        try checkNames(of: holder, deadline: deadline)
        // The mount is first, so that `delete` finds an interrupted creation.
        if try authMount(of: access, deadline) == nil {
            try enable(
                "sys/auth/\(access.authMount)", type: "approle", access.authDescription,
                doing: "create the auth mount \(access.authMount)", deadline)
        }
        for role in holder.roles {
            try writePolicy(role, access, deadline)
            try writeRole(role, access, deadline)
        }
    }

    package func delete(_ holder: RoleHolder, deadline: Deadline) throws(BackendError) {
        let access: OpenBaoAccess = OpenBaoAccess(holder)
        if let mount = try authMount(of: access, deadline), mount.description != access.authDescription {
            throw BackendError(
                .conflict,
                "kmsctl has not created the auth mount \(access.authMount), so it does not disable that mount",
                remedy: "Run `bao auth disable \(access.authMount)`, and repeat this command.")
        }
        for name in holder.roles.map(access.policyName)
        where try policy(name, deadline)?.hasPrefix(access.marker) == true {
            try write(.delete, policyPath(name), doing: "delete the policy \(name)", deadline: deadline)
        }
        // The revocation comes first, because a stolen credential can have written any number of reports.
        defer {
            do throws(BackendError) {
                let reports = try mounts("sys/mounts", deadline).first { $0.path == OpenBaoAccess.reportMount }
                if reports?.mount.description == OpenBaoAccess.reportDescription {
                    try deleteReports(of: holder, deadline: deadline)
                }
            } catch {
                Log.warning("\(access.reportPath) stays in the KMS: \(error.message)")
            }
        }
        try write(
            .delete, path.whole("sys/auth/\(access.authMount)"), doing: "disable the auth mount \(access.authMount)",
            deadline: deadline)
    }

    package func permit(_ renewer: RoleHolder, toSignAs authority: String, deadline: Deadline) throws(BackendError) {
        try checkNames(of: renewer, deadline: deadline)
        try writePolicy(.renewal, OpenBaoAccess(renewer), adding: OpenBaoAccess.rules(ofAuthority: authority), deadline)
    }

    package func settings(of holder: RoleHolder) -> [String: String] {
        OpenBaoAccess(holder).settings(namespace: settings.namespace)
    }

    // MARK: Credentials

    package func issue(_ role: Role, of holder: RoleHolder, seconds: Int64?, deadline: Deadline) throws(BackendError)
        -> Secret
    {
        struct Issued: Decodable { let secret_id: String }
        let access: OpenBaoAccess = OpenBaoAccess(holder)
        let rolePath: String = path.whole(access.rolePath(role))
        let doing: String = "create a secret ID of \(access.rolePath(role))"
        var body: JSONText = JSONText()
        if let seconds {
            try write(.delete, rolePath, doing: doing, deadline: deadline)
            try writeRole(role, access, deadline)
            body.add("ttl", "\(seconds)s")
            // The server gives the expiry only in its own time zone.
            body.add("metadata", "{\"expires\":\"\(Timestamp.now.seconds &+ seconds)\"}")
        }
        var response: HTTPResponse = try write(
            .post, rolePath + "/secret-id", json: body.finish(), isRepeatable: false, doing: doing, deadline: deadline)
        defer { response.wipeBody() }
        let secret: Secret = Secret(
            try WireJSON.decode(OpenBaoAnswer<Issued>.self, response, doing: doing).data.secret_id)
        // A node that lacks the secret ID would count its holder's login as a failure.
        while true {
            let id: String = try outlastingLag(deadline) { () throws(BackendError) in try roleID(role, access, deadline)
            }
            let credential: Secret = Secret(joining: [Secret(id + ":"), secret])
            guard lastWrite.mayBeUnseen, (try? accepts(credential, as: role, of: holder, deadline: deadline)) != true
            else {
                return credential
            }
            Gate.pause(milliseconds: 50)
        }
    }

    package func accepts(_ credential: Secret, as role: Role, of holder: RoleHolder, deadline: Deadline)
        throws(BackendError) -> Bool
    {
        let access: OpenBaoAccess = OpenBaoAccess(holder)
        // Another KMS's credential is not sent.
        let id: String? = try BackendError.ignoring(.notFound) { () throws(BackendError) in
            try roleID(role, access, deadline)
        }
        guard let prefix = id.map({ Array(($0 + ":").utf8) }), credential.withBytes({ $0.starts(with: prefix) }) else {
            return false
        }
        let secret: Secret = credential.withBytes { Secret($0.dropFirst(prefix.count)) }
        var body: JSONText = JSONText()
        secret.withBytes { body.add("secret_id", utf8: $0) }
        var request: HTTPRequest = HTTPRequest(
            .post, path.whole(access.rolePath(role)) + "/secret-id/lookup", body: (consume body).finish())
        defer { request.wipeBody() }
        return try session.perform(&request, doing: "look up a secret ID", secrets: [secret], deadline: deadline).status
            == 200
    }

    package func setupExpiry(of holder: RoleHolder, deadline: Deadline) throws(BackendError) -> Timestamp? {
        struct Described: Decodable { let metadata: [String: String]? }
        let role: String = path.whole(OpenBaoAccess(holder).rolePath(.setup))
        let doing: String = "read the setup role of \(holder.name)"
        do throws(BackendError) {
            let list: OpenBaoAnswer<OpenBaoNames> = try session.get(
                role + "/secret-id?list=true", doing: doing, deadline: deadline)
            guard let accessor = list.data.keys?.first else { return nil }
            var body: JSONText = JSONText()
            body.add("secret_id_accessor", accessor)
            let found: OpenBaoAnswer<Described> = try session.call(
                KMSCall(path: role + "/secret-id-accessor/lookup", doing: doing), fields: body, deadline: deadline)
            let expiry: Timestamp? = found.data.metadata?["expires"].flatMap { Int64($0) }.map(Timestamp.init(seconds:))
            return expiry.flatMap { $0 > .now ? $0 : nil }
        } catch {
            // The adoption has deleted the role, or the secret ID has expired.
            guard error.kind == .notFound || error.kind == .invalid else { throw error }
            return nil
        }
    }

    package func endOwnSetup(deadline: Deadline) throws(BackendError) {
        let role: String = "auth/\(settings.authMount ?? "")/role/\(Role.setup.rawValue)"
        try write(.delete, path.whole(role), doing: "end the server file's permission to import", deadline: deadline)
    }

    // MARK: Requests

    func mounts(_ table: String, _ deadline: Deadline) throws(BackendError) -> [(path: String, mount: Mount)] {
        let answer: OpenBaoAnswer<[String: Mount]> = try session.get(
            path.whole(table), doing: "read \(table)", deadline: deadline)
        return answer.data.map { (String($0.key.dropLast()), $0.value) }.sorted { $0.path < $1.path }
    }

    private func authMount(of access: OpenBaoAccess, _ deadline: Deadline) throws(BackendError) -> Mount? {
        try mounts("sys/auth", deadline).first { $0.path == access.authMount }?.mount
    }

    func enable(_ mount: String, type: String, _ description: String, doing: String, _ deadline: Deadline)
        throws(BackendError)
    {
        var body: JSONText = JSONText()
        body.add("type", type)
        body.add("description", description)
        try write(.post, path.whole(mount), json: body.finish(), isRepeatable: false, doing: doing, deadline: deadline)
    }

    private func policyPath(_ name: String) -> String { path.whole("sys/policies/acl/\(name)") }

    private func policy(_ name: String, _ deadline: Deadline) throws(BackendError) -> String? {
        struct Policy: Decodable { let policy: String }
        return try BackendError.ignoring(.notFound) { () throws(BackendError) -> OpenBaoAnswer<Policy> in
            try session.get(policyPath(name), doing: "read sys/policies/acl/\(name)", deadline: deadline)
        }?.data.policy
    }

    /// A renewer keeps the rules for its CAs.
    func writePolicy(_ role: Role, _ access: OpenBaoAccess, adding rules: [String] = [], _ deadline: Deadline)
        throws(BackendError)
    {
        let name = access.policyName(role)
        var kept: [String] = []
        if role == .renewal { kept = OpenBaoAccess.authorityRules(in: try policy(name, deadline) ?? "") }
        var body = JSONText()
        body.add("policy", access.marker + access.policy(role) + Set(kept + rules).sorted().map { $0 + "\n" }.joined())
        try write(.put, policyPath(name), json: body.finish(), doing: "write the policy \(name)", deadline: deadline)
    }

    private func writeRole(_ role: Role, _ access: OpenBaoAccess, _ deadline: Deadline) throws(BackendError) {
        let fields: [String: String] = Dictionary(access.roleFields(role)) { first, _ in first }
        let rolePath: String = access.rolePath(role)
        try write(
            .post, path.whole(rolePath), json: WireJSON.encode(fields), doing: "write \(rolePath)", deadline: deadline)
    }

    private func roleID(_ role: Role, _ access: OpenBaoAccess, _ deadline: Deadline) throws(BackendError) -> String {
        struct Identity: Decodable { let role_id: String }
        let answer: OpenBaoAnswer<Identity> = try session.get(
            path.whole(access.rolePath(role)) + "/role-id", doing: "read \(access.rolePath(role))", deadline: deadline)
        return answer.data.role_id
    }
}
