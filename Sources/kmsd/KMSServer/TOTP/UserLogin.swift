// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import GRDB
internal import Hummingbird
internal import KMSModel
internal import KMSStore

/// A user who has presented all factors. Password and code arrive in one request, so no session has passed only one.
struct UserLogin: Sendable {
    var user: UserRecord
    /// The new recovery codes, if this login completed an enrollment.
    var recoveryCodes: [String]?
    /// The number of unused recovery codes, if this login used one.
    var recoveryCodesLeft: Int?

    /// The end of the login's audit message.
    var method: String {
        if let recoveryCodesLeft { return " with a recovery code (\(recoveryCodesLeft) left)" }
        return user.totpID == nil ? "" : " with a TOTP code"
    }
}

extension KMSCore {
    enum LoginPurpose: Sendable {
        case session
        /// A change of the second factor, which also a user who lacks a required one can request.
        case setup
    }

    /// Checks the password in the Authorization header and the code in the body.
    func authenticateUser(_ request: Request, for purpose: LoginPurpose, _ context: KMSContext) async throws
        -> UserLogin
    {
        guard case .user(let email, let password) = try Credential(request) else {
            throw KMSError.badRequest("This request needs the email and password of a user as Basic")
        }
        // A user without a second factor may send any body.
        let proof = request.hasBody && request.isShort ? try? await request.json(SecondFactorProof.self) : nil
        return try await authenticator.login(user: email, password, context) { user in
            let prompts = failedLogins.prompts
            let source = FailedLogins.Source(
                address: context.clientAddress, actorType: "User", actor: user.id, account: user.acctID)
            if purpose == .session, let ticket = proof?.ticket {
                // A rejected ticket also confirms the password.
                prompts.add(source)
                let login = try await Enrollment(core: self, user: user)
                    .confirm(ticket: ticket, code: TypedCode(proof?.code ?? ""), context)
                prompts.clear(source)
                return login
            }
            if user.totpID != nil {
                guard let code = proof?.code, !code.isEmpty else {
                    prompts.add(source)
                    throw KMSError.codeRequired
                }
                let login = try await throttled(TypedCode(code), of: user)
                prompts.answer(source)
                return login
            }
            if purpose == .session, try await pool.read({ db in try TOTPStore.isRequired(of: user.id, in: db) }) {
                prompts.add(source)
                throw KMSError.enrollmentRequired
            }
            return UserLogin(user: user)
        }
    }

    /// Limits a user's wrong codes from all addresses together, because six digits can be guessed from many addresses.
    /// Recovery codes are exempt, so an attacker with the password cannot lock the user out.
    private func throttled(_ code: TypedCode, of user: UserRecord) async throws -> UserLogin {
        guard !code.isRecoveryCode else { return try await consume(code, of: user) }
        do {
            try await codeThrottle.begin(user.credentialVersion, from: nil)
        } catch var error {
            throttle.throttled.add()
            error.message += ", or use a recovery code"
            throw error
        }
        // A storage error could otherwise reveal a correct guess at no cost.
        var outcome = LoginThrottle.Outcome.failure
        defer { codeThrottle.finish(user.credentialVersion, from: nil, outcome) }
        let login = try await consume(code, of: user)
        outcome = .success
        return login
    }

    /// Checks and spends a code in one transaction. This may use the disk's reserve, so users can log in on a full disk.
    private func consume(_ code: TypedCode, of user: UserRecord) async throws -> UserLogin {
        let login = try await pool.write { [engine, revocations] db in
            guard var factor = try TOTPStore.find(of: user, engine, in: db),
                try factor.consume(code, at: Timestamp.now.seconds, in: engine.context)
            else { throw KMSError.wrongCode }
            try TOTPStore.save(factor, of: user, engine, in: db)
            guard code.isRecoveryCode else { return UserLogin(user: user) }
            try Revocations.note(.login, user.id, in: db)
            try revocations.record(in: db)
            return UserLogin(user: user, recoveryCodesLeft: factor.recoveryCodesLeft)
        }
        if code.isRecoveryCode { await backups.copyRevocations() }
        return login
    }
}

// Clients recognize these by the texts of `KnownRefusal`.
extension KMSError {
    static var codeRequired: KMSError {
        unauthenticated("A two-factor code is required: send it as a string in the JSON field \"code\"")
    }
    static var wrongCode: KMSError {
        unauthenticated("The code is wrong or was already used; try the next one, or check the device's clock")
    }
    static var enrollmentRequired: KMSError {
        unauthenticated("The account requires two-factor authentication; set it up in the console or with kmsctl login")
    }
}
