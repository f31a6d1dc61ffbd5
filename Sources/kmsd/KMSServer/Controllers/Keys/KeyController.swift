internal import FortanixAPI
internal import HTTPTypes
internal import Hummingbird
internal import KMSStore

/// /crypto/v1/keys: security objects are made, listed, shown, changed and exported.
struct KeyController {
    let core: KMSCore

    func addRoutes(to routes: RouteTable) {
        routes.on(.post, "/crypto/v1/keys") { request, context, principal in
            let body = try await request.json(SobjectRequest.self, refusing: RefusedField.ofObjects)
            return try await create(body, context, principal, generated: true)
        }
        routes.on(.put, "/crypto/v1/keys") { request, context, principal in
            let body = try await request.json(SobjectRequest.self, refusing: RefusedField.ofObjects)
            return try await create(body, context, principal, generated: false)
        }
        routes.on(.get, "/crypto/v1/keys") { request, _, principal in
            try await list(try KeyQuery(Query(request), principal), Query(request))
        }
        routes.on(.get, "/crypto/v1/keys/:kid") { request, context, principal in
            if try Query(request).flag("show_deleted") { return try await infoOfAny(context.kid, principal) }
            return try await info(SobjectDescriptor(kid: context.kid), principal)
        }
        routes.on(.post, "/crypto/v1/keys/info") { request, _, principal in
            try await info(try await request.json(SobjectDescriptor.self), principal)
        }
        routes.on(.patch, "/crypto/v1/keys/:kid") { request, context, principal in
            try await update(
                try await request.json(KeyChange.Body.self, refusing: RefusedField.ofObjects), context, principal)
        }
        routes.on(.get, "/crypto/v1/keys/:kid/export") { _, context, principal in
            try await export(SobjectDescriptor(kid: context.kid), context, principal)
        }
        routes.on(.post, "/crypto/v1/keys/export") { request, context, principal in
            try await export(try await request.json(SobjectDescriptor.self), context, principal)
        }
    }

    private func create(
        _ request: SobjectRequest, _ context: KMSContext, _ principal: Principal, generated: Bool
    ) async throws -> Response {
        let maker = ObjectMaker(core: core)
        let draft = try await maker.draft(request, generated ? .generated : .imported, principal)
        let crypto = core.engine.context
        let object = try await maker.make(draft, generated ? .generated : .imported, context) {
            generated ? try KeyMaterial.generate(request, in: crypto) : try KeyMaterial.read(request, in: crypto)
        }
        return try .json(object, status: .created)
    }

    private func list(_ query: KeyQuery, _ parameters: Query) async throws -> Response {
        var frame = ListFrame.array
        if try parameters.flag("with_metadata") {
            let counts = try await core.pool.read { db in try KeyStore.count(query, in: db) }
            frame = try .page(SobjectPage.Metadata(totalCount: counts.total, filteredCount: counts.filtered))
        }
        var response = try await Response.list(from: query, in: frame) { query in
            try await core.pool.read { db in
                var part = ListPart<KeyQuery>()
                try KeyStore.forEach(query, in: db) { object in
                    part.add(json: object.json.utf8)
                    if part.isFull { part.next = query.after(object, count: part.count) }
                    return !part.isFull
                }
                return part
            }
        }
        if let name = HTTPField.Name(PKCS11Metadata.defaultIDsHeader) {
            response.headers[name] = "1"
        }
        return response
    }

    private func update(_ body: KeyChange.Body, _ context: KMSContext, _ principal: Principal) async throws -> Response
    {
        let wanted = body.request.groupID?.lowercased()
        let maker = ObjectMaker(core: core)
        let change = KeyChange(body, group: wanted == nil ? nil : try await maker.group(wanted, principal))
        return try .json(
            try await core.modify(context.kid, .updated, context, principal) { object, _ in
                for action in change.actions(on: object) { try Policy.check(principal, may: action, object) }
                if let group = change.group, group != object.groupID { try Policy.checkCreate(principal, in: group) }
                try change.apply(to: &object)
            })
    }

    private func infoOfAny(_ kid: String, _ principal: Principal) async throws -> Response {
        let record = try await core.pool.read { db in
            try KeyStore.find(kid: kid, account: principal.acctID, orDeleted: true, in: db)
        }
        guard let object = record?.object, object.isDeleted else {
            return try await info(SobjectDescriptor(kid: kid), principal)
        }
        try Policy.check(principal, may: .read, object)
        return try .json(object)
    }

    private func info(_ descriptor: SobjectDescriptor, _ principal: Principal) async throws -> Response {
        var object = try await core.key(descriptor, for: .read, by: principal).object.settled
        object.transientKey = descriptor.transientKey
        if let kid = object.kid {
            object.lastusedAt = core.audit.lastWaitingUse(ofObject: kid)
            if object.lastusedAt == nil {
                object.lastusedAt = try await core.pool.read { db in try UsageStore.lastUse(ofObject: kid, in: db) }
            }
        }
        return try .json(object)
    }

    private func export(
        _ descriptor: SobjectDescriptor, _ context: KMSContext, _ principal: Principal
    ) async throws -> Response {
        let value = try await core.value(descriptor, for: .export, by: principal)
        guard let material = value.material else { throw KMSError.noMaterial }
        var object = value.object
        object.value = material.withBytes { .init($0) }
        object.transientKey = descriptor.transientKey
        let message = AuditVerb.exported.message(by: principal, object.quotedLabel)
        try await core.audit.record(AuditEvent(.cryptoOperation, message, by: principal, context).about(object))
        return try .json(object)
    }
}
