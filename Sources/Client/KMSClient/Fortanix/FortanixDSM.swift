package import KMSBackend
package import KMSSupport
package import KMSTransport

/// Fortanix DSM's REST API, with an app's API key as credential.
package final class FortanixDSM: Backend {
    let session: KMSSession
    let hasDefaultIDs: Locked<Bool> = Locked(false)

    /// Of the app that logs in with a client certificate.
    private let appID: String?

    package init(transport: any HTTPTransport, settings: Configuration.Slot = Configuration.Slot()) {
        let approvals = FortanixApprovals(settings.approvalWait, timeoutMilliseconds: settings.deadlineMilliseconds)
        session = KMSSession(FortanixDialect(approvals: approvals), transport: transport)
        appID = settings[FortanixSettings.self].appID
    }

    package var capabilities: Capabilities {
        [
            .signRSAPKCS1, .signRSAPSS, .signECDSA, .signTLS1, .signEdDSA, .mldsa, .signRSAOtherHashes, .hmac,
            .hmacOtherHashes, .cmac,
            .decryptRSAPKCS1, .decryptRSAOAEP, .decryptRSARaw,
            .aesECB, .aesCBC, .aesCTR, .aesGCM, .openAESGCM, .aesKeyWrap, .des3,
            .generateRSA, .generateEC, .generateEdwards, .generateMontgomery, .generateAES, .generateDES3,
            .generateSecret, .importKeys, .transientKeys, .deletePrivateHalf,
            .wrap, .agreeEC, .agreeMontgomery, .deriveHKDF, .deriveByEncryption,
        ]
    }

    /// The UUID of the app that the session belongs to, after a successful `authenticate`.
    package var entityID: String? { session.owner }

    package var findsDefaultIDs: Bool { hasDefaultIDs.withLock { $0 } }

    package var loginReport: LoginReport? { session.loginReport }

    package func checkForm(of credential: Secret) throws(BackendError) { _ = try FortanixCredential(credential) }

    package func authenticate(_ credential: Secret, deadline: Deadline) throws(BackendError) {
        if credential.isEmpty, let appID {
            return try session.authenticate(FortanixCredential(appID: appID).header, deadline: deadline)
        }
        try session.authenticate(try FortanixCredential(credential).header, deadline: deadline)
    }

    package func signOut(deadline: Deadline) { session.signOut(deadline: deadline) }

    package func endSession(deadline: Deadline) { session.end(deadline: deadline) }

    /// A refresh also shows whether the KMS still knows the session.
    package func keepReady(deadline: Deadline) throws(BackendError) -> Int? {
        try session.keepAlive(deadline: deadline) { () throws(BackendError) in
            try session.call(KMSCall(path: "/sys/v1/session/refresh", doing: "refresh the session"), deadline: deadline)
        }
    }

    /// The field of a response that cannot be decoded, and why. It never quotes the value.
    package static func describe(decodingError error: any Error) -> String { WireJSON.describe(error) }

    package func health(deadline: Deadline) throws(BackendError) {
        let response = try session.send(Fortanix.healthRequest, deadline: deadline)
        guard response.isSuccess else { throw BackendError(response, session.dialect, doing: "health check") }
    }
}
