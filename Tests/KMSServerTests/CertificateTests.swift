import FoundationEssentials
import GRDB
import KMSServer
import KMSStore
import Logging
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
}
