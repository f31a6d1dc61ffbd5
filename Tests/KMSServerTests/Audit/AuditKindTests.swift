// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSStore
import Testing

@Suite("Kinds of audit records")
struct AuditKindTests {
    private static func kinds(_ message: String, hasObject: Bool) -> Set<AuditKind> {
        var record = AuditRecord(actionType: "AUTH", actorType: "App", message: message, severity: "INFO", time: "")
        record.objectID = hasObject ? "id" : nil
        return [AuditKind(message: message, hasObject: hasObject), AuditKind(json: record.json[...])]
    }

    @Test(arguments: [
        #"App "web" signed with "key" (ECDSA SHA256)"#, #"User "a@b" decrypted with "key" (RSA)"#,
        #"App "a\"b\\" signed with "key" (ECDSA SHA256)"#, #"App "web" logged in"#, "Login failed",
        "Login failed 9950 more times", #"App "web" was refused POST /crypto/v1/sign on "key": disabled"#,
        #"App "web" was refused POST /crypto/v1/keys/:kid/decrypt: no"#, #"App "web" wrapped a key with "key" (AES)"#,
        #"App "web" was refused POST /crypto/v1/keys/batch/sign: no"#, "Audit records 1 to 9 were moved to an archive",
        #"App "web" made a CSR with "key" (ECDSA)"#, #"App "web" requested the approval of POST /crypto/v1/sign"#,
        #"App "web" wrapped a transient key with "key" (AES)"#, #"App "web" derived a key from "key""#,
        "The archive of the audit records 1 to 9 was deleted, because of audit.archive_days",
    ])
    func routine(message: String) { #expect(Self.kinds(message, hasObject: true) == [.routine]) }

    @Test(arguments: [
        #"App "web" exported "key""#, #"App "web" wrapped "key" with "other" (AES)"#, #"User "a@b" logged in"#,
        #"App "web" generated "key" (EC)"#, #"App "web" signed a CSR with "key" (ECDSA)"#, #"App "web" created"#,
        #"App "x\" signed with \"y" exported "key""#, #"App "web" exported "x\" signed with \"y""#,
        #"App "web" was refused POST /crypto/v1/keys/export on "a/sign": no"#, "", "App \"", "Something new",
        #"App "web" attested "key" (x509_certificate)"#, #"App "web" encrypted in parts with "key" (AES)"#,
        #"App "web" was refused DELETE /crypto/v1/keys/:kid: no"#, "Login failed (correct password, wrong code)",
        #"App "web" exported "\"message\":\"Login failed""#,
    ])
    func management(message: String) { #expect(Self.kinds(message, hasObject: true) == [.management]) }

    @Test("the keys of a key exchange are routine, but a copy of a stored key never is")
    func transient() {
        #expect(Self.kinds(#"App "web" agreed on a transient key (SECRET)"#, hasObject: false) == [.routine])
        #expect(Self.kinds(#"App "web" exported "name""#, hasObject: false) == [.routine])
        #expect(Self.kinds(#"App "web" copied a transient key (EC)"#, hasObject: false) == [.management])
    }
}
