// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import GRDB
import HTTPTypes
import KMSModel
import KMSServer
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
                (.post, "keys", #"{"name":"k","obj_type":"AES","key_size":128}"#),
            ]
            for (method, path, body) in attempts {
                try await kms.ask(method, "/crypto/v1/" + path, body, as: app.authorization)
                    .expect(409, "scheduled for deletion")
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
                WHERE name = 'in 1'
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
            #expect(try await kms.ask(.get, "/crypto/v1/keys", as: app.authorization).json([Sobject].self).count == 2)
            #expect(try await kms.records(#"The waiting period ended, and "in 1" was deleted"#) == 1)
        }
    }

    @Test("destroying a key, or deleting its private half, erases the stored value")
    func erasure() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            try await kms.signingKey("kept", app)
            for (method, end) in [(HTTPRequest.Method.post, "destroy"), (.delete, "private")] {
                let kid = try await kms.signingKey(end, app)
                try await kms.ask(method, "/crypto/v1/keys/\(kid)/\(end)", as: app.authorization).expect(204)
            }
            let sql = "SELECT name FROM sobject WHERE sealed_value IS NOT NULL"
            #expect(try await kms.core.pool.read { try String.fetchAll($0, sql: sql) } == ["kept"])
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
