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

@Suite("Logins with a second factor")
struct SecondFactorTests {
    /// A user who has set up a second factor.
    private struct Enrolled {
        let kms: TestKMS
        let basic: String
        let enrollment: TOTPEnrollment
        var recoveryCodes: [String] = []
        var usedCode = ""

        init(_ kms: TestKMS, _ email: String = "admin@localhost") async throws {
            self.kms = kms
            basic = TestKMS.basic(email, TestKMS.password)
            enrollment = try await kms.ask(.post, "/sys/v1/totp/enroll", as: basic).json(TOTPEnrollment.self)
            let ticket = #","ticket":"\#(enrollment.ticket)""#
            try await login("wrong", ticket).expect(400, "code is wrong")
            recoveryCodes = try #require(await loginWithNewCode(ticket).json(AuthResponse.self).recoveryCodes)
        }

        func login(_ code: String, _ more: String = "", at path: String = "/sys/v1/session/auth") async throws
            -> TestKMS.Answer
        {
            try await kms.ask(.post, path, #"{"code":"\#(code)"\#(more)}"#, as: basic)
        }

        /// Sends the code of the next time step, and tries again if that has expired on the way.
        mutating func loginWithNewCode(_ more: String = "") async throws -> TestKMS.Answer {
            while true {
                let step = TOTP.step(at: Timestamp.now.seconds) + 1
                usedCode = try TOTP.code(secret, step: step, in: kms.core.engine.context).text
                let answer = try await login(usedCode, more)
                if answer.status == 200 || TOTP.step(at: Timestamp.now.seconds) <= step + 1 { return answer }
            }
        }

        private var secret: Secret {
            let values = enrollment.secret.utf8.map { $0 >= 65 ? $0 - 65 : $0 - 24 }
            let bits = values.flatMap { value in (0..<5).map { (value >> (4 - $0)) & 1 } }
            return Secret(stride(from: 0, to: bits.count, by: 8).map { bits[$0..<$0 + 8].reduce(0) { $0 << 1 | $1 } })
        }

        /// Makes the stored factor as old as if its last code had been used in 1970.
        func forgetLastCode() async throws {
            let engine = kms.core.engine
            try await kms.core.pool.write { db in
                let user = try #require(try UserStore.find(email: "admin@localhost", in: db))
                var bytes = try #require(try TOTPStore.find(of: user, engine, in: db)).encoded.withBytes { Array($0) }
                bytes.replaceSubrange(0..<8, with: [UInt8](repeating: 0, count: 8))
                try TOTPStore.save(try #require(SecondFactor(encoded: Secret(bytes))), of: user, engine, in: db)
            }
        }

        /// A session with the account selected. It uses up a recovery code.
        mutating func session() async throws -> String {
            let bearer = "Bearer " + (try await login(recoveryCodes.removeLast()).json(AuthResponse.self).accessToken)
            let account = #"{"acct_id":"\#(try await kms.account())"}"#
            try await kms.ask(.post, "/sys/v1/session/select_account", account, as: bearer).expect(200)
            return bearer
        }
    }

    @Test("a recovery code stays used after the restore of an older backup")
    func restoredRecoveryCode() async throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        var (backup, codes) = ("", [String]())
        try await TestKMS.run(on: directory) { kms in
            let user = try await Enrolled(kms)
            (backup, codes) = (try Backup(of: directory).run().file, user.recoveryCodes)
            try await user.login(codes[0]).expect(200)
        }
        var restoration = Restoration(of: backup, to: directory, masterKey: .init())
        restoration.replaces = true
        let result = try restoration.run { Issue.record("\($0)") }
        #expect(result.revocations == [#"user "admin@localhost": fewer recovery codes"#])
        try await TestKMS.run(on: directory) { kms in
            let basic = TestKMS.basic("admin@localhost", TestKMS.password)
            for (code, status) in zip(codes, [401, 200]) {
                try await kms.ask(.post, "/sys/v1/session/auth", #"{"code":"\#(code)"}"#, as: basic).expect(status)
            }
        }
    }

    @Test("a code, a recovery code and an enrollment's ticket each work once")
    func once() async throws {
        try await TestKMS.run { kms in
            var user = try await Enrolled(kms)
            try await user.login(user.usedCode).expect(401, "already used")
            try await user.login(user.usedCode, #","ticket":"\#(user.enrollment.ticket)""#)
                .expect(400, "already completed")
            try await user.forgetLastCode()
            try await user.loginWithNewCode().expect(200)
            try await user.login(user.usedCode).expect(401, "already used")
            #expect(Set(user.recoveryCodes).count == 10)
            #expect(try await user.login(user.recoveryCodes[0]).json(AuthResponse.self).recoveryCodesLeft == 9)
            try await user.login(user.recoveryCodes[0]).expect(401, "already used")
            #expect(try await kms.records("Login failed (correct password, wrong code)") == 3)
            #expect(try await kms.findings(after: "UPDATE totp SET sealed_state = zeroblob(90)").count == 1)
        }
    }

    @Test("no route accepts only the password or only the code, and earlier sessions end")
    func bothFactors() async throws {
        try await TestKMS.run { kms in
            let earlier = try await kms.administrator()
            let user = try await Enrolled(kms)
            try await kms.ask(.get, "/sys/v1/groups", as: earlier).expect(401, "Session does not exist")
            for path in ["/sys/v1/session/auth", "/console/session", "/sys/v1/totp/enroll", "/sys/v1/totp/disable"] {
                try await kms.ask(.post, path, as: user.basic).expect(401, "code is required")
            }
            try await kms.ask(.get, "/sys/v1/groups", as: user.basic).expect(401, "Users log in")
            let code = #"{"code":"\#(user.recoveryCodes[0])"}"#
            try await kms.ask(.post, "/sys/v1/session/auth", code, as: TestKMS.basic("admin@localhost", "wrong"))
                .expect(401, "Authentication failed")
            await kms.core.summarizeFailedLogins(logger: TestKMS.logger)
            #expect(try await kms.records("4 times (correct password, no code)") == 1)
            try await user.login(user.recoveryCodes[0], at: "/sys/v1/totp/disable").expect(204)
            try await kms.ask(.post, "/sys/v1/session/auth", as: user.basic).expect(200)
        }
    }

    @Test("after ten wrong codes from any addresses, only a recovery code is checked")
    func guessing() async throws {
        try await TestKMS.run { kms in
            let user = try await Enrolled(kms)
            for number in 1...11 {
                let answer = try await kms.from("192.0.2.\(number)")
                    .ask(.post, "/sys/v1/session/auth", #"{"code":"wrong"}"#, as: user.basic)
                answer.expect(number <= 10 ? 401 : 429)
            }
            try await user.login(user.recoveryCodes[0]).expect(200)
        }
    }

    @Test("an account that requires a second factor admits nobody without one")
    func required() async throws {
        try await TestKMS.run { kms in
            let member = try await kms.person("m@x", .member)
            let account = try await kms.account()
            let path = "/sys/v1/accounts/\(account)"
            let requirement = #"{"totp_required":true}"#
            try await kms.ask(.patch, path, requirement, as: kms.administrator()).expect(409, "for yourself")
            var admin = try await Enrolled(kms)
            try await kms.ask(.patch, path, requirement, as: admin.session()).expect(200)
            try await kms.ask(.get, "/sys/v1/groups", as: member.authorization).expect(401, "Session does not exist")
            try await kms.ask(.post, "/sys/v1/session/auth", as: TestKMS.basic("m@x", TestKMS.password))
                .expect(401, "requires two-factor")
            // Nor does a session that the user has opened for another account help.
            let session = "Bearer " + (try kms.core.sessions.create(.user(member.id), account: account))
            try await kms.ask(.get, "/sys/v1/groups", as: session).expect(401, "requires two-factor")
            try await kms.ask(.post, "/sys/v1/session/select_account", #"{"acct_id":"\#(account)"}"#, as: session)
                .expect(401, "requires two-factor")
            let enrolled = try await Enrolled(kms, "m@x")
            try await enrolled.login(enrolled.recoveryCodes[0], at: "/sys/v1/totp/disable").expect(409, "only replace")
        }
    }

    @Test("an administrator removes no second factor of their own, of an approver, or of another account's user")
    func reset() async throws {
        try await TestKMS.run { kms in
            let approver = try await kms.person("a@x", .auditor)
            let member = try await kms.person("m@x", .member)
            let policy = #"{"name":"g","approval_policy":{"user":"\#(approver.id)"}}"#
            try await kms.ask(.post, "/sys/v1/groups", policy, as: kms.administrator()).expect(201)
            _ = try await Enrolled(kms, "a@x")
            var enrolled = try await Enrolled(kms, "m@x")
            let session = try await enrolled.session()
            var owner = try await Enrolled(kms)
            let admin = try await owner.session()
            let own = try #require(await kms.core.pool.read { try UserStore.find(email: "admin@localhost", in: $0) })
            try await kms.ask(.delete, "/sys/v1/users/\(own.id)/totp", as: admin).expect(409, "needs a code")
            try await kms.ask(.delete, "/sys/v1/users/\(approver.id)/totp", as: admin).expect(403, "requires approval")
            let other = try await kms.ask(.post, "/sys/v1/accounts", #"{"name":"b"}"#, as: admin).json(Account.self)
            var guest = UserRecord(id: member.id, acctID: other.acctID, email: "m@x", passwordHash: "", createdAt: .now)
            guest.role = .member
            try await kms.core.pool.write { [guest] db in try UserStore.insertMember(guest, in: db) }
            try await kms.ask(.delete, "/sys/v1/users/\(member.id)/totp", as: admin).expect(403, "other accounts")
            try await kms.core.pool.write { [guest] db in try UserStore.removeMember(guest, in: db) }
            try await kms.ask(.delete, "/sys/v1/users/\(member.id)/totp", as: admin).expect(204)
            try await kms.ask(.get, "/sys/v1/groups", as: session).expect(401, "Session does not exist")
            try await kms.ask(.post, "/sys/v1/session/auth", as: enrolled.basic).expect(200)
        }
    }

    @Test("the factor survives a new master key and a new password, and kmsd reset-totp removes it")
    func recovery() async throws {
        try await TestKMS.run { kms in
            _ = try await Enrolled(kms)
            try await kms.core.audit.settle()
            let reset = CredentialReset(of: nil, in: kms.directory, masterKey: MasterKeySource())
            expectFailure(.usage, "shorter than 8") { try reset.setPassword(Secret("seven..")) }
            let password = try #require(try reset.setPassword(nil).generatedPassword).text
            let basic = TestKMS.basic("admin@localhost", password)
            try await kms.ask(.post, "/sys/v1/session/auth", as: basic).expect(401, "code is required")
            try kms.directory.lock().holding {
                expectFailure(.unavailable, "already running") { try reset.removeTOTP() }
            }
            #expect(try await kms.records(#"The password of user "admin@localhost" was reset"#) == 1)
            kms.directory.unlock()
            _ = try MasterKeyRotation(kms.directory, from: MasterKeySource()) { _ in .file }.run()
            #expect(try Verification.run(kms.directory, masterKey: MasterKeySource()) { _ in }.findings == 0)
            kms.directory.unlock()
            #expect(try reset.removeTOTP().hadTOTP)
            #expect(
                try await kms.core.pool.read { try UserStore.find(email: "admin@localhost", in: $0)?.totpID } == nil)
        }
    }
}
