import FoundationEssentials
import GRDB
import KMSServer
import KMSStore
import Logging
import OpenSSLCrypto
import Testing

@Suite("The KMS's own certificate")
struct CertificateTests {
    /// Days until the end of the one that is served.
    private static func left(_ watch: CertificateWatch) -> Int {
        Int((watch.end.timeIntervalSinceNow / 86_400).rounded())
    }

    private static func authority(_ core: KMSCore) async throws -> CertificateAuthority {
        let row = try await core.pool.read { db in try TLSIdentityStore.find(.authority, in: db) }
        return CertificateAuthority(try ServerIdentity(opening: try #require(row), .authority, by: core.engine))
    }

    /// Lets it look again and again until the certificate has so many days left.
    private static func look(_ watch: CertificateWatch, until days: Int) async throws {
        let work = Task { await watch.run(every: .milliseconds(10)) }
        while left(watch) != days { try await Task.sleep(for: .milliseconds(10)) }
        work.cancel()
        await work.value
    }

    @Test("it is renewed while the server runs, 60 days before its end")
    func renewal() async throws {
        try await TestKMS.run { kms in
            let core = kms.core
            let authority = try await CertificateTests.authority(core)
            func store(days: Int) async throws {
                let row = try authority.issue(for: ServerNames([]), days: days).sealed(.server, by: core.engine)
                try await core.pool.write { db in try TLSIdentityStore.set(.server, row, in: db) }
            }
            try await store(days: 61)
            let watch = try await CertificateWatch(Settings(), core: core, logger: Logger(label: "test"))
            #expect(CertificateTests.left(watch) == 61)
            #expect(core.metrics.certificateEnd.value == Int(watch.end.timeIntervalSince1970))
            try await store(days: 59)
            try await CertificateTests.look(watch, until: 730)
            #expect(core.metrics.certificateEnd.value == Int(watch.end.timeIntervalSince1970))
        }
    }

    @Test("renewed files are taken also when nobody sends the signal")
    func files() async throws {
        try await TestKMS.run { kms in
            let authority = try await CertificateTests.authority(kms.core)
            var settings = Settings()
            (settings.tlsCertificate, settings.tlsKey) = (
                kms.directory.path + "/given.pem", kms.directory.path + "/given.key"
            )
            func install(days: Int) throws {
                let identity = try authority.issue(for: ServerNames([]), days: days)
                try Data(identity.certificate.pem()).write(to: URL(filePath: kms.directory.path + "/given.pem"))
                try identity.key.pem().withBytes { Data($0) }
                    .write(to: URL(filePath: kms.directory.path + "/given.key"))
            }
            try install(days: 5)
            let watch = try await CertificateWatch(settings, core: kms.core, logger: Logger(label: "test"))
            #expect(CertificateTests.left(watch) == 5)
            try install(days: 90)
            try await CertificateTests.look(watch, until: 90)
        }
    }

    @Test("the CA is renewed with its key three years before its expiry, and only its own ca.pem is replaced")
    func authorityRenewal() async throws {
        try await TestKMS.run { kms in
            let core = kms.core
            let file = kms.directory.files["ca.pem"]
            let foreign = try TestIssuer("other", [.isAuthority]).certificate.pem()
            for (days, state) in [(Int64(1_097), "own"), (1_095, "own"), (1_095, "missing"), (1_095, "foreign")] {
                let old = try TestIssuer("CA", [.isAuthority, .subjectKeyIdentifier], days: -1...days)
                let row = try ServerIdentity(certificate: old.certificate, key: old.key).sealed(
                    .authority, by: core.engine)
                try await core.pool.write { db in try TLSIdentityStore.set(.authority, row, in: db) }
                try file.write(state == "foreign" ? foreign : old.certificate.pem(), mode: 0o644)
                if state == "missing" { file.remove() }
                _ = try await CertificateWatch(Settings(), core: core, logger: TestKMS.logger)
                let new = try await Self.authority(core).identity
                let left = Int64((new.end.timeIntervalSinceNow / 86_400).rounded())
                #expect(left == (days == 1_097 ? days : 3_652))
                #expect(new.certificate.subjectPublicKeyInfo == old.certificate.subjectPublicKeyInfo)
                let expected = try state == "foreign" ? foreign : new.certificate.pem()
                #expect(file.content == Data(expected) && file.mode == 0o644, "\(days) \(state)")
            }
            #expect(try await kms.records("The CA certificate was renewed") == 3)
        }
    }

    @Test("other names get a new certificate with the same key, which clients may have pinned")
    func names() async throws {
        try await TestKMS.run { kms in
            func stored() async throws -> Certificate {
                let row = try #require(await kms.core.pool.read { try TLSIdentityStore.find(.server, in: $0) })
                return try ServerIdentity(opening: row, .server, by: kms.core.engine).certificate
            }
            let old = try await stored()
            var settings = Settings()
            settings.tlsNames = ["kms.example"]
            _ = try await CertificateWatch(settings, core: kms.core, logger: TestKMS.logger)
            let new = try await stored()
            #expect(new.der.firstRange(of: Array("kms.example".utf8)) != nil && !new.isAuthority)
            #expect(new.subjectPublicKeyInfo == old.subjectPublicKeyInfo)
        }
    }
}
