// SPDX-License-Identifier: Apache-2.0
import CPKCS11
import Cryptoki
import Foundation
import KMSBackend
import KMSClient
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

@Suite("A KMS that stores no attributes, with and without object_dir")
struct ObjectOverlayTests {
    private let folder: ConfigurationFolder

    init() throws { folder = try ConfigurationFolder() }

    private var files: [String] { (try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? [] }

    private func rig(hasDirectory: Bool = true) throws -> Rig {
        try Rig(administration: FakeAdministration()) { $0.objectDirectory = hasDirectory ? folder.path : nil }
    }

    private func store(_ certificate: Certificate, _ rig: Rig) throws -> CK_OBJECT_HANDLE {
        try rig.create([
            TestAttribute(CKA_CLASS, CKO_CERTIFICATE), TestAttribute(CKA_CERTIFICATE_TYPE, CKC_X_509),
            TestAttribute(CKA_TOKEN, true), TestAttribute(CKA_SUBJECT, certificate.subject),
            TestAttribute(CKA_VALUE, certificate.der),
        ])
    }

    @Test func anImportedKeyGoesToTheKMSAndNotToTheDirectory() throws {
        let rig = try rig()
        _ = try rig.aes(token: true)
        let text = try String(contentsOfFile: folder.path + "/" + #require(files.first), encoding: .utf8)
        #expect(rig.backend.keys.count == 1 && files.count == 1 && !text.contains("value"))
    }

    @Test func aCertificateStaysInTheDirectoryAndItsDeletionKeepsTheKey() throws {
        let rig = try rig()
        let ca = try TestCA("www")
        try rig.backend.add(ca.key, as: "www")
        let handle = try store(ca.certificate, rig)
        #expect(files.count == 1)
        try rig.destroy(handle)
        #expect(files.isEmpty && rig.backend.keys.map(\.name) == ["www"] && !rig.backend.calls.contains(.delete))
    }

    @Test func noKeyIsCreatedIfTheDirectoryIsUnusable() throws {
        let rig = try rig()
        try FileManager.default.removeItem(atPath: folder.path)
        expect(CKR_ACTION_PROHIBITED) { _ = try rig.pair(token: true) }
        #expect(!rig.backend.calls.contains(.generate))
    }

    @Test func aNewKeyIsDeletedIfItsAttributesCannotBeSaved() throws {
        let rig = try rig()
        rig.backend.meanwhile { [path = folder.path] call in
            if call == .generate { try? FileManager.default.removeItem(atPath: path) }
        }
        expect(CKR_ACTION_PROHIBITED) { _ = try rig.pair(token: true) }
        #expect(rig.backend.calls == [.generate, .delete] && rig.backend.keys.isEmpty)
    }

    @Test func aKeyCannotTakeAnotherKeysLabelOrLoseAUsageOnlyLocally() throws {
        let rig = try rig()
        _ = try rig.pair(token: true, label: "www")
        let other = try rig.pair(token: true, label: "other").privateKey
        expect(CKR_ATTRIBUTE_VALUE_INVALID) { try rig.set(other, TestAttribute(CKA_LABEL, "www")) }
        expect(CKR_ACTION_PROHIBITED) { try rig.set(other, TestAttribute(CKA_SIGN, false)) }
        try rig.set(other, TestAttribute(CKA_LABEL, "free"))
        #expect(try rig.token.object(other).label == "free")
    }

    /// keytool creates a key without a label, and then fails to store its certificate.
    @Test(arguments: [("", true, 0, 0), ("www", true, 0, 1), ("", false, 0, 1), ("", true, 61, 1)])
    func aRefusedCertificateDeletesOnlyItsNewUnlabelledKey(label: String, isOwn: Bool, seconds: Int, keys: Int) throws {
        let rig = try rig(hasDirectory: false)
        try rig.clock.run {
            _ = try rig.pair(token: true, label: label)
            let context = try TestContext.get()
            let own = try PrivateKey(
                der: rig.backend.material.export(rig.backend.keys[0].id, deadline: Deadline(milliseconds: 1)),
                in: context)
            let certificate = try (isOwn ? own : TestCA("other").key).certificate(from: rig.clock.time)
            rig.clock.advance(seconds: seconds)
            expect(CKR_FUNCTION_NOT_SUPPORTED) { _ = try store(certificate, rig) }
        }
        #expect(rig.backend.keys.count == keys)
    }
}
