// SPDX-License-Identifier: Apache-2.0
import CPKCS11
import Cryptoki
import Foundation
import KMSClient
import KMSSupport
import Testing

struct LoggedSecretsTests {
    @Test func failuresAreLoggedOnOneLineWithoutPINsOrData() async throws {
        // The log's level belongs to the process.
        let result = await #expect(processExitsWith: .success, observing: [\.standardErrorContent]) {
            Log.level = .debug
            let rig = try Rig(isLoggedIn: false) { $0.apiKey = Secret("canary-configured") }
            for pin in ["canary-pin", "configured", "env:canary", "file:/canaryA1bC2dE3fG4hI5jK6lM7nO8"] {
                expect(CKR_PIN_INCORRECT) { try rig.login(pin) }
            }
            rig.backend.state.withLock { $0.acceptedCredential = "canary-right" }
            try rig.login("canary-right")
            let key = try rig.aes(token: true, Array("canary-key-value".utf8), label: "one\nforged line")
            rig.backend.fail(.encrypt, .forbidden)
            expect(CKR_KEY_FUNCTION_NOT_PERMITTED) { _ = try rig.session.encrypt(.gcm(), key, Array("canary".utf8)) }

            Log.level = .warning
            Log.info("canary")
        }
        let log = String(decoding: try #require(result).standardErrorContent, as: UTF8.self)
        #expect(log.components(separatedBy: "error: C_Login: ").count == 5, "\(log)")
        #expect(log.contains("C_Encrypt with key \"one forged line\"") && !log.contains("canary"), "\(log)")
    }
}
