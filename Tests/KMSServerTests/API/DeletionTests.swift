// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import GRDB
import HTTPTypes
import KMSMaintenance
import KMSModel
import KMSServer
import KMSStore
import KMSSupport
import Testing

@Suite("Deletion of keys and groups")
struct DeletionTests {
    @Test("a key waits seven days by default, cannot be revived meanwhile, and is restored as it was")
    func waiting() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let kid = try await kms.signingKey("k", app)
            let path = "keys/\(kid)/scheduled_deletion"
            for delay in [0, 365 * 86_400 + 1] {
                try await kms.post(path, #"{"delay_seconds":\#(delay)}"#, app).expect(400, "365 days")
            }
            let start = Timestamp.now.seconds
            let pending = try #require(await kms.post(path, "{}", app).json(Sobject.self).scheduledDeletion)
            #expect((start...Timestamp.now.seconds).contains(pending.date.seconds - 7 * 86_400))
            #expect(try await kms.stored(kid)?.enabled == false)
            let attempts: [(HTTPRequest.Method, String, String)] = [
                (.post, path, #"{"delay_seconds":1}"#), (.patch, "keys/\(kid)", #"{"enabled":true}"#),
                (.post, "keys/copy", #"{"key":{"name":"k"},"name":"c"}"#), (.post, "keys/rekey", #"{"name":"k"}"#),
            ]
            for (method, path, body) in attempts {
                try await kms.ask(method, "/crypto/v1/" + path, body, as: app.authorization)
                    .expect(404)
            }
            try await kms.ask(.delete, "/crypto/v1/" + path, as: app.authorization).expect(200, #""enabled":true"#)
            #expect(try await kms.stored(kid)?.scheduledDeletion == nil)
            try await kms.ask(.patch, "/crypto/v1/keys/\(kid)", #"{"enabled":false}"#, as: app.authorization).expect(
                200)
            try await kms.post(path, "{}", app).expect(200)
            try await kms.ask(.delete, "/crypto/v1/" + path, as: app.authorization).expect(200, #""enabled":false"#)
        }
    }

    @Test("a start postpones what is due within a day by 25 hours, and a running server deletes only what is due")
    func watch() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            var kids: [String] = []
            for delay in [1, 80_000, 200_000] {
                let kid = try await kms.signingKey("in \(delay)", app)
                try await kms.post("keys/\(kid)/scheduled_deletion", #"{"delay_seconds":\#(delay)}"#, app).expect(200)
                kids.append(kid)
            }
            let overdue = """
                UPDATE sobject SET attributes = json_set(attributes, '$.scheduled_deletion.date', '20200101T000000Z')
                WHERE attributes ->> '$.name' = 'in 1'
                """
            try await kms.execute(overdue)
            let watch = DeletionWatch(core: kms.core, logger: TestKMS.logger)
            let start = Timestamp.now.seconds
            await watch.start()
            for kid in kids {
                #expect(try await kms.stored(kid)?.scheduledDeletion?.date.seconds ?? 0 >= start + 25 * 3_600)
            }
            #expect(try await kms.records("because kmsd was started") == 2)

            // A check that comes late postpones the deletion again.
            for _ in 0..<20 {
                guard try await kms.stored(kids[0]) != nil else { break }
                try await kms.execute(overdue)
                await watch.start()
            }
            try await kms.ask(.get, "/crypto/v1/keys/\(kids[0])", as: app.authorization).expect(404)
            #expect(try await kms.ask(.get, "/crypto/v1/keys", as: app.authorization).json([Sobject].self).isEmpty)
            #expect(try await Set(kms.listed("show_deleted=true", app)) == Set(kids.dropFirst()))
            #expect(try await kms.records(#"The waiting period ended, and "in 1" was deleted"#) == 1)
        }
    }

    @Test("a step of the clock shortens no waiting period", arguments: [false, true], [3, 30] as [Int64])
    func clockStep(isBetweenRuns: Bool, days: Int64) async throws {
        try await TestKMS.run { kms in
            let step: Locked<Int64> = Locked(0)
            let now: @Sendable () -> Timestamp = { Timestamp(seconds: Timestamp.now.seconds + step.withLock { $0 }) }
            let watch = DeletionWatch(core: kms.core, logger: TestKMS.logger, clock: now)
            await watch.start()
            let app = try await kms.app("web")
            let kid = try await kms.signingKey("k", app)
            let start: Int64 = Timestamp.now.seconds
            try await kms.post("keys/\(kid)/scheduled_deletion", "{}", app).expect(200)
            step.withLock { $0 = days * 86_400 }
            if !isBetweenRuns { await watch.check() }
            let first: Timestamp? = try await kms.stored(kid)?.scheduledDeletion?.date
            await DeletionWatch(core: kms.core, logger: TestKMS.logger, clock: now).start()
            let date: Timestamp = try #require(try await kms.stored(kid)?.scheduledDeletion?.date)
            #expect((start + days * 86_400...now().seconds).contains(date.seconds - 7 * 86_400))
            #expect(isBetweenRuns || first == date)
            #expect(try await kms.records("was postponed") == 1)
        }
    }

    /// Each request that takes key material away.
    private static let deletions: [(HTTPRequest.Method, String)] = [
        (.delete, ""), (.post, "/destroy"), (.delete, "/private"),
    ]

    @Test("each way to delete a key can be undone for seven days", arguments: deletions)
    func undoing(method: HTTPRequest.Method, end: String) async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let fields =
                #""obj_type":"EC","elliptic_curve":"NistP256","key_ops":["SIGN","VERIFY","EXPORT","APPMANAGEABLE"]"#
            let kid = try #require(await kms.key(#"{"name":"k",\#(fields)}"#, app).kid)
            let path = "/crypto/v1/keys/\(kid)"
            func exported() async throws -> Sobject? {
                try? await kms.ask(.get, path + "/export", as: app.authorization).json(Sobject.self)
            }
            let before = try #require(await exported())
            #expect(try await kms.signs(kid, as: app))
            let start = Timestamp.now.seconds
            try await kms.ask(method, path + end, as: app.authorization).expect(204)
            #expect(try await !kms.signs(kid, as: app))
            #expect(try await exported()?.value != before.value)
            #expect(try await kms.stored(kid)?.scheduledDeletion?.date.seconds ?? 0 >= start + 7 * 86_400)
            #expect(try Verification.run(kms.directory, masterKey: .init()) { _ in }.findings == 0)
            // C_DestroyObject deletes the public key next.
            if !end.isEmpty { try await kms.ask(.delete, path, as: app.authorization).expect(204) }
            try await kms.ask(.delete, path + "/scheduled_deletion", as: app.authorization).expect(200)
            #expect(try await kms.signs(kid, as: app))
            let after = try #require(await exported())
            #expect(after.value == before.value && after.pubKey == before.pubKey && after.keyOps == before.keyOps)
        }
    }

    @Test("key material is erased only by now=true, or when its time ends", arguments: deletions)
    func erasure(method: HTTPRequest.Method, end: String) async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let watch = DeletionWatch(core: kms.core, logger: TestKMS.logger)
            var kids: [String] = []
            for queries in [[""], ["?now=true"], ["", "?now=true"]] {
                let kid = try await kms.signingKey("k\(kids.count)", app)
                try await kms.ask(method, "/crypto/v1/keys/\(kid)\(end)?now=yes", as: app.authorization).expect(400)
                for query in queries {
                    try await kms.ask(method, "/crypto/v1/keys/\(kid)\(end)\(query)", as: app.authorization).expect(204)
                }
                kids.append(kid)
            }
            func withMaterial() async throws -> [String] {
                try await kms.core.pool.read {
                    try String.fetchAll($0, sql: "SELECT kid FROM sobject WHERE sealed_value IS NOT NULL")
                }
            }
            #expect(try await withMaterial() == [kids[0]])
            // A check that comes late postpones the erasure.
            for _ in 0..<20 {
                guard try await !withMaterial().isEmpty else { break }
                try await kms.execute(
                    "UPDATE sobject SET attributes = json_replace(attributes, '$.scheduled_deletion.date', '20200101T000000Z')"
                )
                await watch.start()
            }
            #expect(try await withMaterial().isEmpty)
            #expect(try await kms.listed("show_deleted=true&show_destroyed=true", app).count == (end.isEmpty ? 0 : 3))
            #expect(try Verification.run(kms.directory, masterKey: .init()) { _ in }.findings == 0)
        }
    }

    @Test("a deleted key is gone for clients, and its name and PKCS#11 ID are free", arguments: [false, true])
    func names(isOfEarlierRelease: Bool) async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let body = #"{"name":"k","obj_type":"AES","key_size":128,"custom_metadata":{"pkcs11-id":"a"}}"#
            var kids: [String] = []
            for _ in 0..<2 {
                let kid = try #require(await kms.key(body, app).kid)
                let path = "/crypto/v1/keys/\(kid)"
                try await kms.ask(.delete, path, as: app.authorization).expect(204)
                if isOfEarlierRelease { try await kms.execute("UPDATE sobject SET name = 'k' WHERE kid = '\(kid)'") }
                for method in [HTTPRequest.Method.get, .delete] {
                    try await kms.ask(method, path, as: app.authorization).expect(404)
                }
                try await kms.post("keys/info", #"{"name":"k"}"#, app).expect(404)
                try await kms.ask(.get, path + "?show_deleted=true", as: app.authorization).expect(200, #""name":"k""#)
                kids.append(kid)
            }
            let present = try #require(await kms.key(body, app).kid)
            for query in ["", "name=k", "pkcs11_label=k", "pkcs11_id=YQ", "fold=true", "sort=name&obj_type=AES"] {
                #expect(try await kms.listed(query, app) == [present], "\(query)")
            }
            #expect(try await kms.listed("name=k&show_deleted=true", app) == (kids + [present]).sorted())
            let stranger = try await kms.app("other")
            try await kms.ask(.get, "/crypto/v1/keys/\(kids[0])?show_deleted=true", as: stranger.authorization).expect(
                404)
            let restore = "/crypto/v1/keys/\(kids[0])/scheduled_deletion"
            try await kms.ask(.delete, restore, as: stranger.authorization).expect(404)
            try await kms.ask(.delete, restore, as: app.authorization).expect(409, "--as NAME")
            try await kms.ask(.delete, restore + "?name=a%0Ab", as: app.authorization).expect(400)
            try await kms.ask(.delete, restore + "?name=old", as: app.authorization).expect(200)
            #expect(try await kms.listed("name=old", app) == [kids[0]])
            #expect(try Verification.run(kms.directory, masterKey: .init()) { _ in }.findings == 0)
        }
    }

    @Test("versions stay linked, in whichever order they are deleted and restored")
    func versions() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            var kids = [try await kms.signingKey("k", app)]
            for _ in 0..<4 {
                kids.append(try #require(await kms.post("keys/rekey", #"{"name":"k"}"#, app).json(Sobject.self).kid))
            }
            let orders = [[1, 2, 3], [3, 2, 1], [2, 1, 3], [2, 3, 1], [0, 1, 2, 3, 4], [4, 2, 0, 3, 1]]
            for (deleted, restored) in orders.flatMap({ first in
                orders.filter { $0.count == first.count }.map { (first, $0) }
            }) {
                for index in deleted {
                    try await kms.ask(.delete, "/crypto/v1/keys/\(kids[index])", as: app.authorization).expect(204)
                }
                #expect(try await kms.stored(kids[0])?.links?.replacement == kids[4])
                for index in restored {
                    try await kms.ask(
                        .delete, "/crypto/v1/keys/\(kids[index])/scheduled_deletion", as: app.authorization
                    ).expect(200)
                }
                for (older, newer) in zip(kids, kids.dropFirst()) {
                    #expect(try await kms.stored(older)?.links?.replacement == newer, "\(deleted) \(restored)")
                    #expect(try await kms.stored(newer)?.links?.replaced == older, "\(deleted) \(restored)")
                }
            }
        }
    }

    @Test("a group is not deleted while it has an app or a key")
    func group() async throws {
        try await TestKMS.run { kms in
            let admin = try await kms.administrator()
            let app = try await kms.app("web")
            let group = "/sys/v1/groups/\(app.group)"
            try await kms.ask(.delete, group, as: admin).expect(409, "0 security object(s), 1 app(s)")
            let kid = try await kms.signingKey("k", app)
            try await kms.ask(.delete, "/sys/v1/apps/\(app.id)", as: admin).expect(204)
            try await kms.ask(.delete, group, as: admin).expect(409, "1 security object(s), 0 app(s)")
            try await kms.ask(.delete, "/crypto/v1/keys/\(kid)", as: admin).expect(204)
            try await kms.ask(.delete, group, as: admin).expect(409, "1 deleted object(s)")
            try await kms.ask(.delete, "/crypto/v1/keys/\(kid)?now=true", as: admin).expect(204)
            try await kms.ask(.delete, group, as: admin).expect(204)
        }
    }

    @Test("an account is deleted only when it is empty, and not its user's only one")
    func account() async throws {
        try await TestKMS.run { kms in
            let admin = try await kms.administrator()
            let path = "/sys/v1/accounts/" + (try await kms.account())
            let group = try await kms.ask(.post, "/sys/v1/groups", #"{"name":"g"}"#, as: admin).json(Group.self).groupID
            try await kms.ask(.delete, path, as: admin).expect(409, "your only account")
            let other = try await kms.person("other@localhost", .administrator)
            try await kms.ask(.post, "/sys/v1/accounts", #"{"name":"second"}"#, as: admin).expect(201)
            try await kms.ask(.delete, "/sys/v1/groups/\(group)", as: admin).expect(204)
            try await kms.ask(.delete, path, as: admin).expect(409, "2 user(s)")
            try await kms.ask(.delete, "/sys/v1/users/\(other.id)/accounts", as: admin).expect(204)
            try await kms.ask(.post, "/sys/v1/groups", #"{"name":"g"}"#, as: admin).expect(201)
            try await kms.ask(.delete, path, as: admin).expect(409, "1 group(s)")
        }
    }
}

extension TestKMS {
    fileprivate func listed(_ query: String, _ app: TestApp) async throws -> [String] {
        try await ask(.get, "/crypto/v1/keys?" + query, as: app.authorization).json([Sobject].self).compactMap(\.kid)
    }
}
