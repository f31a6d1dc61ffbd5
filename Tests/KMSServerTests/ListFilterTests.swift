import FortanixAPI
import FoundationEssentials
import GRDB
import KMSModel
import KMSStore
import Testing

@Suite("Filters of a listing")
struct ListFilterTests {
    private static func names(_ kms: TestKMS, _ app: TestKMS.TestApp, _ query: String) async throws -> [String] {
        let answer = try await kms.ask(.get, "/crypto/v1/keys?sort=name&" + query, as: app.authorization)
        #expect(answer.status == 200, "\(query): \(answer.text)")
        return try answer.json([Sobject].self).compactMap(\.name)
    }

    private static func encoded(_ filter: String) -> String { "filter=" + PercentCoding.encode(Array(filter.utf8)) }

    private static func fill(_ kms: TestKMS, _ app: TestKMS.TestApp) async throws {
        for body in [
            #"{"name":"L","obj_type":"HMAC","key_size":256,"custom_metadata":{"use":"mail","pkcs11-id":"%01%61"}}"#,
            #"{"name":"aes128","obj_type":"AES","key_size":128,"custom_metadata":{"use":"web","pkcs11-label":"L"}}"#,
            #"{"name":"aes256","obj_type":"AES","key_size":256,"enabled":false}"#,
            #"{"name":"ec","obj_type":"EC","elliptic_curve":"NistP256","state":"PreActive","key_ops":["SIGN"],"#
                + #""description":"for signing"}"#,
        ] { _ = try await kms.key(body, app) }
    }

    @Test("every operator and field")
    func filters() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            try await ListFilterTests.fill(kms, app)
            let all = ["L", "aes128", "aes256", "ec"]
            for (filter, expected) in [
                (#"{"obj_type":{"$eq":"AES"}}"#, ["aes128", "aes256"]),
                (#"{"obj_type":"aes"}"#, ["aes128", "aes256"]),
                (#"{"$and":[{"obj_type":{"$eq":"AES"}},{"key_size":{"$gte":256}}]}"#, ["aes256"]),
                (#"{"obj_type":"AES","key_size":{"$lt":256}}"#, ["aes128"]),
                (#"{"key_size":{"$gt":128,"$lte":256}}"#, ["L", "aes256", "ec"]),
                (#"{"$or":[{"name":"ec"},{"name":{"$in":["L","x"]}}]}"#, ["L", "ec"]),
                (#"{"name":{"$nin":["L","ec"]}}"#, ["aes128", "aes256"]),
                (#"{"$not":{"obj_type":{"$eq":"AES"}}}"#, ["L", "ec"]),
                (#"{"obj_type":{"$ne":"AES"}}"#, ["L", "ec"]),
                (#"{"enabled":false}"#, ["aes256"]), (#"{"enabled":{"$eq":true}}"#, ["L", "aes128", "ec"]),
                (#"{"state":"preactive"}"#, ["ec"]), (#"{"key_ops":"SIGN"}"#, ["ec"]),
                (#"{"key_ops":{"$all":["MACGENERATE","MACVERIFY","ENCRYPT"]}}"#, ["aes128", "aes256"]),
                (#"{"key_ops":{"$any":["SIGN","ENCRYPT"]}}"#, ["aes128", "aes256", "ec"]),
                (#"{"key_ops":{"$nin":["SIGN","ENCRYPT"]}}"#, ["L"]),
                (#"{"group_id":"\#(app.group.uppercased())"}"#, all), (#"{"group_id":"\#(newID())"}"#, []),
                (#"{"created_at":{"$gte":1700000000}}"#, all), (#"{"created_at":{"$lt":1700000000}}"#, []),
                (#"{"created_at":{"$gt":"20200101T000000Z"}}"#, all),
                (#"{"group_name":"web"}"#, all), (#"{"group_name":{"$ne":"web"}}"#, []),
                (#"{"creator_id":"\#(app.id.uppercased())","creator_type":"App"}"#, all),
                (#"{"$or":[{"creator_id":"\#(newID())"},{"creator_type":"user"}]}"#, []),
                (#"{"description":{"$exists":true}}"#, ["ec"]), (#"{"description":"for signing"}"#, ["ec"]),
                (#"{"wrapping_key":{"$exists":true}}"#, []), (#"{"expires":{"$lt":4000000000}}"#, []),
                (#"{"custom_attributes.use":"web"}"#, ["aes128"]),
                (#"{"custom_attributes.use":{"$exists":false}}"#, ["aes256", "ec"]),
                (#"{"$not":{"custom_attributes.use":"web"}}"#, ["L", "aes256", "ec"]),
                (#"{"$not":{"custom_attributes.use":{"$in":["web"]}}}"#, ["L", "aes256", "ec"]),
                (#"{"custom_attributes.use":{"$gt":"m"}}"#, ["L", "aes128"]),
                (#"{"name":{"$text":{"$search":"S2"}}}"#, ["aes256"]),
                (#"{"name":{"$text":{"$search":""}}}"#, all),
                (#"{"$not":{"name":{"$text":{"$search":"AES"}}}}"#, ["L", "ec"]),
                (#"{"$not":{"description":{"$text":{"$search":"SIGN"}}}}"#, ["L", "aes128", "aes256"]),
                (#"{"custom_attributes.use":{"$text":{"$search":"EB"}}}"#, ["aes128"]),
                // Nothing of these is SQL, and no sign is a wildcard.
                (#"{"name":{"$text":{"$search":"a%8"}}}"#, []), (#"{"name":{"$text":{"$search":"_es"}}}"#, []),
                (#"{"name":{"$text":{"$search":"' OR '1'='1"}}}"#, []),
                (#"{"name":"' OR 1=1 --"}"#, []), (#"{"custom_attributes.x') OR 1=1 --":"1"}"#, []),
                (#"{"custom_attributes.\"$.name\"":"ec"}"#, []),
            ] {
                let found = try await ListFilterTests.names(kms, app, ListFilterTests.encoded(filter))
                #expect(found == expected, "\(filter)")
            }
            let object = try await kms.post("keys/info", #"{"name":"ec"}"#, app).json(Sobject.self)
            let byKid = ListFilterTests.encoded(#"{"kid":"\#(object.kid?.uppercased() ?? "")"}"#)
            #expect(try await ListFilterTests.names(kms, app, byKid) == ["ec"])
            let page = try await kms.ask(
                .get, "/crypto/v1/keys?with_metadata=true&limit=1&\(ListFilterTests.encoded(#"{"obj_type":"AES"}"#))",
                as: app.authorization
            ).json(SobjectPage.self)
            #expect(page.items.count == 1 && page.metadata.filteredCount == 2 && page.metadata.totalCount == 4)
        }
    }

    @Test("what is not understood, or too much, is 400")
    func refusals() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let deep = String(repeating: #"{"$not":"#, count: 9) + #"{"name":"x"}"# + String(repeating: "}", count: 9)
            let many = #"{"$or":["# + [String](repeating: #"{"name":"x"}"#, count: 65).joined(separator: ",") + "]}"
            let values = #"{"name":{"$in":["# + [String](repeating: #""x""#, count: 65).joined(separator: ",") + "]}}"
            for filter in [
                "{}", "[]", "1", "{", #"{"name":{}}"#, #"{"name":1}"#, #"{"name":null}"#, #"{"name":{"$like":"x"}}"#,
                #"{"name":{"$text":"x"}}"#, #"{"name":{"$text":{"$search":1}}}"#, #"{"name":{"$text":{"$find":"x"}}}"#,
                #"{"name":{"$text":{"$search":"x","$language":"y"}}}"#, #"{"key_size":{"$text":{"$search":"2"}}}"#,
                #"{"obj_type":{"$text":{"$search":"A"}}}"#, #"{"key_ops":{"$text":{"$search":"S"}}}"#,
                #"{"$and":[]}"#, #"{"$and":{}}"#, #"{"$nor":[{"name":"x"}]}"#, #"{"size":1}"#, #"{"key_size":"256"}"#,
                #"{"key_size":1.5}"#, #"{"obj_type":"XYZ"}"#, #"{"enabled":"yes"}"#, #"{"enabled":{"$gt":true}}"#,
                #"{"created_at":"2026-01-01"}"#, #"{"created_at":{"$gt":-1}}"#, #"{"name":{"$in":[]}}"#,
                #"{"name":{"$all":["x"]}}"#, #"{"key_ops":{"$gt":"SIGN"}}"#, #"{"custom_attributes":"x"}"#,
                #"{"$not":[{"name":"x"}]}"#, deep, many, values, #"{"name":"\#(String(repeating: "x", count: 8192))"}"#,
            ] {
                let query = "/crypto/v1/keys?" + ListFilterTests.encoded(filter)
                let answer = try await kms.ask(.get, query, as: app.authorization)
                #expect(answer.status == 400 && answer.text.contains("filter"), "\(filter.prefix(80)): \(answer.text)")
            }
        }
    }

    @Test("a search finds parts of names in any case of letters, and whole characters only")
    func search() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let names = [
                "50%_off", "Caf\u{e9} Stra\u{df}e", "cafe\u{301} 2", "cafe",
                "\u{41c}\u{43e}\u{441}\u{43a}\u{432}\u{430}",
            ]
            for name in names { _ = try await kms.key(#"{"name":"\#(name)","obj_type":"AES","key_size":128}"#, app) }
            for (text, expected) in [
                ("%_O", ["50%_off"]), ("CAF\u{c9}", ["Caf\u{e9} Stra\u{df}e", "cafe\u{301} 2"]), ("cafe", ["cafe"]),
                ("\u{41e}\u{421}\u{41a}", ["\u{41c}\u{43e}\u{441}\u{43a}\u{432}\u{430}"]),
                ("stra\u{df}", ["Caf\u{e9} Stra\u{df}e"]),
            ] {
                let filter = ListFilterTests.encoded(#"{"name":{"$text":{"$search":"\#(text)"}}}"#)
                #expect(try await ListFilterTests.names(kms, app, filter) == expected, "\(text)")
            }
        }
    }

    @Test("filters of apps")
    func apps() async throws {
        try await TestKMS.run { kms in
            let web = try await kms.app("web")
            let admin = try await kms.administrator()
            for body in [
                #"{"name":"Mail 1","interface":"PKCS11","description":"for mail","enabled":false"#,
                #"{"name":"mail 2","app_type":"server"#,
            ] {
                let text = body + (body.hasSuffix("server") ? "\"" : "") + #","add_groups":["\#(web.group)"]}"#
                #expect(try await kms.ask(.post, "/sys/v1/apps", text, as: admin).status == 201)
            }
            func names(_ filter: String, _ more: String = "") async throws -> [String] {
                let path = "/sys/v1/apps?" + ListFilterTests.encoded(filter) + more
                let answer = try await kms.ask(.get, path, as: admin)
                #expect(answer.status == 200, "\(filter): \(answer.text)")
                return try answer.json([App].self).map(\.name)
            }
            for (filter, expected) in [
                (#"{"name":{"$text":{"$search":"MAIL"}}}"#, ["Mail 1", "mail 2"]), (#"{"name":"web"}"#, ["web"]),
                (#"{"enabled":false}"#, ["Mail 1"]), (#"{"interface":"PKCS11"}"#, ["Mail 1"]),
                (#"{"app_type":{"$exists":true}}"#, ["mail 2"]), (#"{"description":"for mail"}"#, ["Mail 1"]),
                (#"{"auth_type":"secret"}"#, ["Mail 1", "mail 2", "web"]), (#"{"auth_type":{"$ne":"Secret"}}"#, []),
                (#"{"created_at":{"$gt":1700000000}}"#, ["Mail 1", "mail 2", "web"]),
                (#"{"created_at":{"$lt":"20200101T000000Z"}}"#, []), (#"{"name":"' OR 1=1 --"}"#, []),
            ] { #expect(try await names(filter) == expected, "\(filter)") }
            let search = #"{"name":{"$text":{"$search":"mail"}}}"#
            #expect(try await names(search, "&limit=1&offset=1") == ["mail 2"])
            #expect(try await names(search, "&start=Mail%201") == ["mail 2"])
            let path = "/sys/v1/apps?limit=1&continuation_token=&" + ListFilterTests.encoded(search)
            #expect(try await kms.ask(.get, path, as: admin).text.contains(#""total_count":2"#))
            for filter in [#"{"secret_hash":"x"}"#, #"{"kid":"x"}"#, #"{"created_at":"x"}"#, #"{"auth_type":"x"}"#] {
                let answer = try await kms.ask(.get, "/sys/v1/apps?" + ListFilterTests.encoded(filter), as: admin)
                #expect(answer.status == 400 && answer.text.contains("filter"), "\(filter): \(answer.text)")
            }
        }
    }

    @Test("groups and users are searched by the same words; groups tell what is in them")
    func groupsAndUsers() async throws {
        try await TestKMS.run { kms in
            let admin = try await kms.administrator()
            let (web, mail) = (try await kms.app("web"), try await kms.app("Mail"))
            func key(_ name: String) async throws -> Sobject {
                try await kms.key(#"{"name":"\#(name)","obj_type":"AES","key_size":128}"#, web)
            }
            _ = [try await key("a"), try await key("b")]
            let gone = try await key("gone")
            #expect(try await kms.ask(.post, "/crypto/v1/keys/\(gone.kid ?? "")/destroy", as: admin).status == 204)
            let role = #"{"\#(mail.group)":["GROUPAUDITOR"]}"#
            let member = try await kms.person("one@example.org", .member, groups: role)
            func listed<Item: Decodable>(_ path: String, _ filter: String, as caller: String) async throws -> [Item] {
                let answer = try await kms.ask(
                    .get, "/sys/v1/\(path)?with_counts=true&\(ListFilterTests.encoded(filter))", as: caller)
                #expect(answer.status == 200, "\(filter): \(answer.text)")
                return try answer.json([Item].self)
            }
            for (filter, caller, expected) in [
                (#"{"name":{"$text":{"$search":"MAIL"}}}"#, admin, [0, 1]),
                (#"{"group_id":{"$in":["\#(web.group.uppercased())","x"]}}"#, admin, [2, 1]),
                (#"{"description":{"$exists":true}}"#, admin, []),
                (#"{"created_at":{"$gt":1700000000}}"#, member.authorization, [0, 1]),
                (#"{"group_id":"\#(web.group)"}"#, member.authorization, []),
                // An app sees no other one.
                (#"{"name":"web"}"#, web.authorization, [2, 1]),
            ] {
                let groups: [Group] = try await listed("groups", filter, as: caller)
                #expect(groups.flatMap { [$0.numSobj, $0.numApp] } == expected, "\(filter)")
            }
            let more = #"{"name":"second","add_groups":["\#(web.group)"]}"#
            #expect(try await kms.ask(.post, "/sys/v1/apps", more, as: admin).status == 201)
            for (caller, apps) in [(admin, 2), (web.authorization, 1)] {
                let path = "/sys/v1/groups/\(web.group)"
                let group = try await kms.ask(.get, path + "?with_counts=true", as: caller).json(Group.self)
                #expect(group.numSobj == 2 && group.numApp == apps)
                #expect(try await kms.ask(.get, path, as: caller).json(Group.self).numApp == nil)
            }
            for (filter, caller, expected) in [
                (#"{"user_email":{"$text":{"$search":"EXAMPLE.org"}}}"#, admin, ["one@example.org"]),
                (#"{"user_id":"\#(member.id.uppercased())"}"#, admin, ["one@example.org"]),
                (#"{"user_id":{"$ne":"\#(member.id)"}}"#, member.authorization, []),
            ] {
                let users: [User] = try await listed("users", filter, as: caller)
                #expect(users.map(\.userEmail) == expected, "\(filter)")
            }
            for path in ["groups", "users"] {
                let answer = try await kms.ask(
                    .get, "/sys/v1/\(path)?" + ListFilterTests.encoded(#"{"password_hash":"x"}"#), as: admin)
                #expect(answer.status == 400 && answer.text.contains("created_at"), "\(answer.text)")
            }
        }
    }

    @Test("counts and pages by name read the JSON of no object that is not shown")
    func counts() async throws {
        try await TestKMS.run { kms in
            let account = try await kms.account()
            for text in [
                #"{"state":"Compromised"}"#, #"{"enabled":false}"#, #"{"expires":{"$gte":1,"$lt":2}}"#,
                #"{"obj_type":"RSA"}"#, #"{"ends":{"$gte":1,"$lt":2}}"#,
                #"{"name":{"$text":{"$search":"x"}}}"#, #"{"created_at":{"$gte":1}}"#,
            ] {
                var query = KeyQuery(account: account, groups: nil)
                query.filter = try ListFilter.ofObjects(text)
                query.sort = .name
                for (sql, arguments) in [try KeyStore.countStatement(query), try KeyStore.statement(query)] {
                    let plan = try await kms.core.pool.read { db in
                        try Row.fetchAll(db, sql: "EXPLAIN QUERY PLAN " + sql, arguments: arguments)
                            .map { $0["detail"] as String }
                    }
                    #expect(plan.contains { $0.contains("sobject_by_facts") }, "\(text): \(plan)")
                    #expect(!plan.contains { $0.hasSuffix("sqlite_autoindex_sobject_2 (acct_id=?)") }, "\(plan)")
                }
            }
        }
    }

    @Test("PKCS#11 label and id, creator")
    func pkcs11() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            try await ListFilterTests.fill(kms, app)
            // A label in the metadata counts before the name.
            #expect(try await ListFilterTests.names(kms, app, "pkcs11_label=L") == ["L", "aes128"])
            #expect(try await ListFilterTests.names(kms, app, "pkcs11_label=aes128") == [])
            #expect(try await ListFilterTests.names(kms, app, "pkcs11_label=aes256") == ["aes256"])
            #expect(try await ListFilterTests.names(kms, app, "pkcs11_id=AWE%3D") == ["L"])
            #expect(try await ListFilterTests.names(kms, app, "pkcs11_id=AQ%3D%3D") == [])
            #expect(try await ListFilterTests.names(kms, app, "creator=\(app.id.uppercased())").count == 4)
            #expect(try await ListFilterTests.names(kms, app, "creator=\(newID())") == [])
            let bad = try await kms.ask(.get, "/crypto/v1/keys?pkcs11_id=%3F%3F", as: app.authorization)
            #expect(bad.status == 400)
        }
    }
}
