import FortanixAPI
import FoundationEssentials
import GRDB
import KMSModel
import KMSStore
import KMSSupport
import Testing

@Suite("Last use, and uses over time")
struct UsageTests {
    private static let key = #""obj_type":"EC","elliptic_curve":"NistP256""#

    private static func sign(_ kms: TestKMS, _ name: String, _ app: TestKMS.TestApp, times: Int = 1) async throws {
        for _ in 0..<times {
            let body = #"{"key":{"name":"\#(name)"},"hash_alg":"SHA256","data":"AAAA"}"#
            #expect(try await kms.post("sign", body, app).status == 200)
        }
        try await kms.core.audit.settle()
    }

    private static func statistics(
        _ kms: TestKMS, _ path: String, as authorization: String
    ) async throws -> (total: Int, shares: [String: Int]) {
        let answer = try await kms.ask(.get, "/sys/v1/stats/" + path, as: authorization)
        #expect(answer.status == 200, "\(path): \(answer.text)")
        let points = try answer.json(Statistics.self).time.buckets
        var shares: [String: Int] = [:]
        for share in points.flatMap(\.totalTransactions.buckets) { shares[share.key, default: 0] += share.count }
        return (points.reduce(0) { $0 + $1.count }, shares)
    }

    @Test("objects and apps say when they were used last, and that they never were")
    func lastUse() async throws {
        try await TestKMS.run { kms in
            let (app, idle) = (try await kms.app("web"), try await kms.app("idle"))
            let admin = try await kms.administrator()
            func shown(_ id: String) async throws -> App {
                try await kms.ask(.get, "/sys/v1/apps/\(id)", as: admin).json(App.self)
            }
            #expect(try await shown(idle.id).lastusedAt == .never)
            let before = Timestamp.now
            let created = try await kms.post("keys", #"{"name":"used",\#(UsageTests.key)}"#, app)
            #expect(created.text.contains(#""lastused_at":"19700101T000000Z""#))
            let new = try await kms.key(#"{"name":"new",\#(UsageTests.key)}"#, app)
            let kid = try #require(try created.json(Sobject.self).kid)
            func object(_ kid: String?) async throws -> Sobject {
                try await kms.ask(.get, "/crypto/v1/keys/\(kid ?? "")", as: app.authorization).json(Sobject.self)
            }
            // To make an object is no use of it.
            try await kms.core.audit.settle()
            #expect(try await object(kid).lastusedAt == .never)
            try await UsageTests.sign(kms, "used", app)
            let last = try #require(try await object(kid).lastusedAt)
            #expect((before...Timestamp.now).contains(last))
            #expect(try await object(new.kid).lastusedAt == .never)
            let list = try await kms.ask(.get, "/crypto/v1/keys?sort=name", as: app.authorization).json([Sobject].self)
            #expect(list.map(\.lastusedAt) == [.never, last])
            let changed = try await kms.ask(
                .patch, "/crypto/v1/keys/\(kid)", #"{"description":"d"}"#, as: app.authorization)
            #expect(try changed.json(Sobject.self).lastusedAt == last)
            let stored = try await kms.core.pool.read { db in
                try String.fetchAll(db, sql: "SELECT attributes FROM sobject")
            }
            #expect(!stored.contains { $0.contains("lastused_at") })

            #expect(try #require(try await shown(app.id).lastusedAt) >= before)
            let apps = try await kms.ask(.get, "/sys/v1/apps", as: admin).json([App].self)
            #expect(apps.map { $0.lastusedAt == .never } == [true, false])
            // A login shows that an app is there.
            #expect(try await kms.ask(.post, "/sys/v1/session/auth", as: idle.authorization).status == 200)
            try await kms.core.audit.settle()
            #expect(try #require(try await shown(idle.id).lastusedAt) >= before)
        }
    }

    @Test("uses of an object, an app, a group, and of all; refusals are none")
    func statistics() async throws {
        try await TestKMS.run { kms in
            let (web, mail) = (try await kms.app("web"), try await kms.app("mail"))
            let admin = try await kms.administrator()
            let first = try #require(try await kms.key(#"{"name":"first",\#(UsageTests.key)}"#, web).kid)
            let second = try #require(try await kms.key(#"{"name":"second",\#(UsageTests.key)}"#, web).kid)
            _ = try await kms.key(#"{"name":"third",\#(UsageTests.key),"key_ops":["VERIFY"]}"#, mail)
            try await UsageTests.sign(kms, "first", web, times: 3)
            try await UsageTests.sign(kms, "second", web)
            let refused = #"{"key":{"name":"third"},"hash_alg":"SHA256","data":"AAAA"}"#
            #expect(try await kms.post("sign", refused, mail).status == 403)
            for (path, total, shares) in [
                ("\(first)/key", 3, [web.id: 3]), ("\(second.uppercased())/key", 1, [web.id: 1]),
                // The making of keys is an operation of the app, and no use of a key or of its group.
                ("\(web.id)/app", 6, [first: 3, second: 1]), ("\(mail.id)/app", 1, [:]),
                ("\(web.group)/group", 4, [first: 3, second: 1]),
                ("keys", 4, [first: 3, second: 1]), ("apps", 7, [web.id: 6, mail.id: 1]), ("groups", 4, [web.group: 4]),
            ] as [(String, Int, [String: Int])] {
                let found = try await UsageTests.statistics(kms, path, as: admin)
                #expect(found.total == total && found.shares == shares, "\(path): \(found)")
            }
            // Who sees a part gets the numbers of that part.
            let own = try await UsageTests.statistics(kms, "apps", as: web.authorization)
            #expect(own.total == 6 && own.shares == [web.id: 6])
            for path in ["groups", "keys"] {
                let others = try await UsageTests.statistics(kms, path, as: mail.authorization)
                #expect(others.total == 0 && others.shares == [:])
            }
            #expect(try await kms.ask(.get, "/sys/v1/stats/\(first)/key", as: mail.authorization).status == 404)
            let top = try await UsageTests.statistics(kms, "\(web.id)/app?top_count=1&num_points=1", as: admin)
            #expect(top.total == 6 && top.shares == [first: 3])
            let account = try await kms.account()
            let usage = try await kms.ask(.get, "/sys/v1/accounts/\(account)/usage", as: admin).json(AccountUsage.self)
            #expect(usage.numOperations == 7)
        }
    }

    @Test("points are whole hours or days, and cover the range")
    func points() async throws {
        try await TestKMS.run { kms in
            let admin = try await kms.administrator()
            // Ranges name their end: the server's own "now" may be a second later, which makes them longer.
            let now = Timestamp.now.seconds
            for (query, length, count) in [
                ("", 1, 25), ("num_points=48", 1, 25), ("num_points=5", 6, nil), ("num_points=0", 24, 2),
                ("range_from=\(now - 7 * 86_400)&range_to=\(now)&num_points=168", 1, 169),
                ("range_from=\(now - 30 * 86_400)&range_to=\(now)&num_points=48", 24, 31),
                ("range_from=\(now - 400 * 86_400)&range_to=\(now - 300 * 86_400)&num_points=1000", 24, 101),
                ("range_from=0&range_to=0", 24, 1), ("range_from=86400&range_to=172799&num_points=9999", 24, 1),
            ] as [(String, Int64, Int?)] {
                let text = try await kms.ask(.get, "/sys/v1/stats/apps?" + query, as: admin)
                let points = try text.json(Statistics.self).time.buckets
                let (from, to) = (points.first?.key ?? 0, points.last?.key ?? 0)
                #expect(count.map { $0 == points.count } ?? (points.count <= 6), "\(query): \(points.count)")
                #expect(from % (length * 3_600_000) == 0, "\(query)")
                #expect(to - from == Int64(points.count - 1) * length * 3_600_000, "\(query)")
            }
            let first = try await kms.ask(.get, "/sys/v1/stats/groups?range_from=86400&range_to=86400", as: admin)
            for part in [
                #"{"time":{"buckets":[{"#, #""doc_count":0"#, #""key":86400000"#, #""total_txn":{"buckets":[]}"#,
                #""key_as_string":"1970-01-02T00:00:00.000Z""#,
            ] { #expect(first.text.contains(part), "\(first.text)") }
            for query in ["range_from=2&range_to=1", "num_points=x", "top_count=-1", "range_from=99999999999999999999"]
            {
                #expect(try await kms.ask(.get, "/sys/v1/stats/apps?" + query, as: admin).status == 400, "\(query)")
            }
        }
    }

    @Test("a database of a version without the tally gets it from the audit log")
    func migration() throws {
        let queue = try DatabaseQueue()
        try Migrations.all.migrate(queue, upTo: "9: archives of the audit log")
        let day: Int64 = 1_790_000_000 / 86_400 * 86_400
        func record(_ verb: String, _ object: String?, _ actor: String, _ severity: String = "INFO") -> AuditRecord {
            var record = AuditRecord(
                actionType: verb == "logged in" ? "AUTH" : "CRYPTOOPERATION", actorType: "App",
                message: #"App "a \" generated \" b" \#(verb) " generated " (EC)"#, severity: severity, time: "")
            (record.objectID, record.actorID, record.acctID, record.groupIDs) = (object, actor, "account", ["group"])
            return record
        }
        let records = [
            record("generated", "one", "web"), record("signed with", "one", "web"),
            record("signed with", "one", "mail"),
            record("was refused POST /crypto/v1/sign on", "one", "mail", "WARNING"), record("agreed on", "two", "web"),
            record("signed with", "one", "web"), record("logged in", nil, "idle"), record("signed with", "one", "web"),
        ]
        try queue.write { db in
            for (index, record) in records.enumerated() {
                try db.execute(
                    sql: "INSERT INTO audit VALUES (?, ?, ?, ?, ?, ?, x'')",
                    arguments: [
                        index + 1, day + Int64(index) * 1_800, record.actionType, record.actorID, record.objectID,
                        String(decoding: record.json, as: UTF8.self),
                    ])
            }
            try db.execute(
                sql: """
                    INSERT INTO audit VALUES (9, 1, 'AUTH', 'web', NULL, 'nonsense', x'');
                    INSERT INTO audit VALUES (10, 1, 'AUTH', 'web', NULL, '{"severity":1,"acct_id":[2]}', x'');
                    """)
        }
        try Migrations.all.migrate(queue)
        try queue.read { db in
            #expect(try UsageStore.lastUse(ofObject: "one", in: db) == Timestamp(seconds: day + 7 * 1_800))
            #expect(try UsageStore.lastUse(ofObject: "two", in: db) == .never)
            #expect(try UsageStore.lastUse(ofApp: "mail", account: "account", in: db).seconds == day + 2 * 1_800)
            #expect(try UsageStore.lastUse(ofApp: "idle", account: "account", in: db).seconds == day + 6 * 1_800)
            #expect(try UsageStore.operations(account: "account", in: db) == 6)
            let sql = "SELECT start, sum(count) AS sum FROM usage_point WHERE length = ? GROUP BY start ORDER BY start"
            let hours = try Row.fetchAll(db, sql: sql, arguments: [3_600]).map { [$0[0], $0[1]] as [Int64] }
            #expect(hours == [[day, 2], [day + 3_600, 1], [day + 7_200, 2], [day + 10_800, 1]])
            #expect(try Row.fetchAll(db, sql: sql, arguments: [86_400]).map { $0[1] as Int64 } == [6])
        }
    }

    @Test("a data directory of a version without totals gets them, as if they had always been counted")
    func totals() async throws {
        try await TestKMS.run { kms in
            let (web, mail) = (try await kms.app("web"), try await kms.app("mail"))
            for (name, app, times) in [("first", web, 3), ("second", web, 1), ("third", mail, 2)] {
                _ = try await kms.key(#"{"name":"\#(name)",\#(UsageTests.key)}"#, app)
                try await UsageTests.sign(kms, name, app, times: times)
            }
            let counted = try await kms.core.pool.read(UsageTests.totals)
            // An hour and a day for each app and each group; the administrator has done nothing with keys.
            #expect(counted.filter { !$0.hasSuffix(" 0") }.count >= 8)
            try await kms.core.pool.writeWithoutTransaction { db in
                try db.execute(
                    sql: """
                        DROP TABLE usage_total; DROP TABLE usage_total_point;
                        DELETE FROM grdb_migrations WHERE identifier LIKE '12:%';
                        """)
            }
            try Migrations.all.migrate(kms.core.pool)
            #expect(try await kms.core.pool.read(UsageTests.totals) == counted)
        }
    }

    private static func totals(_ db: Database) throws -> [String] {
        try String.fetchAll(
            db,
            sql: """
                SELECT acct_id || ' ' || actor_id || ' ' || group_id || ' ' || total.count || ' ' || last || ' '
                    || ifnull(length, 0) || ' ' || ifnull(start, 0) || ' ' || ifnull(point.count, 0)
                FROM usage_total AS total LEFT JOIN usage_total_point AS point USING (total_id) ORDER BY 1
                """)
    }

    @Test("the tally agrees with the audit log after all that makes and uses keys; a changed one is found")
    func verification() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let aes =
                #""obj_type":"AES","key_size":128,"key_ops":["ENCRYPT","WRAPKEY","UNWRAPKEY","DERIVEKEY","EXPORT","#
            _ = try await kms.key(#"{"name":"aes",\#(aes)"MACGENERATE","APPMANAGEABLE"]}"#, app)
            _ = try await kms.key(#"{"name":"\" generated \"",\#(UsageTests.key)}"#, app)
            try await UsageTests.sign(kms, #"\" generated \""#, app, times: 2)
            let wrap = #"{"key":{"name":"aes"},"subject":{"name":"aes"},"alg":"AES","mode":"KW"}"#
            let wrapped = try await kms.post("wrapkey", wrap, app).json(WrapKeyResponse.self).wrappedKey
            for (path, body) in [
                ("keys/copy", #"{"key":{"name":"aes"},"name":"copy"}"#), ("keys/rekey", #"{"name":"copy"}"#),
                ("keys/export", #"{"name":"aes"}"#), ("mac", #"{"key":{"name":"aes"},"data":"AAAA"}"#),
                (
                    "unwrapkey",
                    #"{"key":{"name":"aes"},"alg":"AES","mode":"KW","obj_type":"AES","name":"unwrapped","#
                        + #""wrapped_key":"\#(wrapped.base64EncodedString())"}"#
                ),
                ("keys", #"{"obj_type":"AES","key_size":128,"transient":true}"#),
            ] {
                let answer = try await kms.post(path, body, app)
                #expect((200..<300).contains(answer.status), "\(path): \(answer.text)")
            }
            try await kms.core.audit.settle()
            #expect(try await kms.findings(after: "SELECT 1") == [])
            for (sql, part) in [
                ("UPDATE usage_point SET count = count + 1 WHERE length = 86400 AND count = 2", "has 3 on"),
                ("DELETE FROM usage_point WHERE count = 2", "has 0 on"),
                ("DELETE FROM usage WHERE object_id <> ''", "is missing"),
                ("UPDATE usage_total_point SET count = count + 1 WHERE length = 86400", "is 1 too high"),
                ("DELETE FROM usage_total WHERE group_id <> ''", "too low"),
            ] {
                let found = try await kms.findings(after: sql)
                #expect(!found.isEmpty, "\(sql)")
                #expect(found.allSatisfy { $0.hasPrefix("usage statistics: ") }, "\(found)")
                #expect(found.contains { $0.contains(part) }, "\(sql): \(found)")
            }
        }
    }
}
