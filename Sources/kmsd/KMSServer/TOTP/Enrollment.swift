// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import GRDB
internal import KMSModel
internal import KMSStore
internal import KMSSupport

/// The setup of a user's second factor.
///
/// Nothing is stored until a code confirms the new secret. Meanwhile, the client holds it in a sealed ticket.
struct Enrollment: Sendable {
    let core: KMSCore
    let user: UserRecord

    /// The lifetime of a ticket in TOTP steps: about 15 minutes.
    private static var maxSteps: Int64 { 32 }

    /// - Parameter host: tells several servers apart in the authenticator app.
    func begin(host: String) throws -> TOTPEnrollment {
        let factor = try SecondFactor(at: Timestamp.now.seconds, in: core.engine.context)
        let secret = TOTP.base32(factor.secret).text
        let issuer = PercentCoding.encode((host.isEmpty ? "kmsd" : "kmsd \(host)").utf8)
        let uri = "otpauth://totp/\(issuer):\(PercentCoding.encode(user.email.utf8))?secret=\(secret)&issuer=\(issuer)"
        let ticket = try core.engine.seal(factor.encoded, as: .totpTicket(credentials: user.credentialVersion))
        return TOTPEnrollment(secret: secret, uri: uri, qr: try QRCode.rows(of: uri), ticket: Base64URL.text(ticket))
    }

    /// Stores the second factor, and terminates the sessions that were opened without it.
    func confirm(ticket: String, code: TypedCode, _ context: KMSContext) async throws -> UserLogin {
        var factor = try open(ticket)
        guard try factor.consume(code, at: Timestamp.now.seconds, in: core.engine.context) else {
            // This is a typo, not a guess at a credential.
            throw KMSError.badRequest(KMSError.wrongCode.message)
        }
        var login = UserLogin(user: user, recoveryCodes: try factor.generateRecoveryCodes(in: core.engine.context))
        login.user.totpID = newID()
        try await core.changeSecondFactor(of: user, user.totpID == nil ? "enabled" : "replaced", context) {
            [factor, login] db in try TOTPStore.save(factor, of: login.user, core.engine, in: db)
        }
        return login
    }

    private func open(_ ticket: String) throws(KMSError) -> SecondFactor {
        guard let box = Base64URL.decode(ticket),
            let encoded = try? core.engine.open(Array(box), as: .totpTicket(credentials: user.credentialVersion)),
            let factor = SecondFactor(encoded: encoded),
            TOTP.step(at: Timestamp.now.seconds) - factor.lastStep <= Self.maxSteps
        else { throw .badRequest("This two-factor setup has expired or was already completed; start it again") }
        return factor
    }
}

extension KMSCore {
    /// Applies a user's own change, records it in each of the user's accounts, and terminates the user's sessions.
    func changeSecondFactor(
        of user: UserRecord, _ verb: String, _ context: KMSContext,
        _ change: @escaping @Sendable (Database) throws -> Void
    ) async throws {
        try refuseOnStandby()
        try await changeAll { db in
            let memberships = try UserStore.memberships(of: user.id, in: db)
            guard memberships.first?.credentialVersion == user.credentialVersion else { throw KMSError.wrongCredential }
            try change(db)
            let message = "User \(user.email.quoted) \(verb) two-factor authentication"
            let events = memberships.filter { !$0.isPending || $0.acctID == user.acctID }.map {
                AuditEvent(.administrative, message, by: .user(Shared($0)), context).about(
                    .user, user.id, named: user.email)
            }
            return ((), events)
        }
        sessions.endAll(of: .user(user.id))
    }
}
