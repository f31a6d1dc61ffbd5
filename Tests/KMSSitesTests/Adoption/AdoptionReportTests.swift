// SPDX-License-Identifier: Apache-2.0
import KMSSites
import OpenSSLCrypto
import TestSupport
import Testing

/// The complete plans, results and errors of `kmsctl nginx adopt`.
struct AdoptionReportTests {
    private let admin: SimulatedOperator

    init() throws { admin = try SimulatedOperator() }

    /// The report without what depends on the key or on the machine.
    private func stableText(of adoption: Adoption) -> String {
        var text = admin.text(of: adoption)
        text.replace(/a-test-[0-9a-fA-F]{8}/, with: "a-test-SUFFIX")
        text.replace(/takes \d+ ms now, .*/, with: "takes TIME")
        text.replace(/this limit: .*/, with: "this limit: REMEDY")
        return text
    }

    /// Compares the plan, and the result if there is one.
    private func expect(plan: String, result: String? = nil, at place: SourceLocation = #_sourceLocation) throws {
        let adoption = try admin.adoption()
        #expect(stableText(of: adoption) == plan, sourceLocation: place)
        guard let result else { return }
        try admin.run(adoption)
        #expect(stableText(of: adoption) == result, sourceLocation: place)
    }

    private func expect(error: String, imports: Bool = false, at place: SourceLocation = #_sourceLocation) {
        let text = admin.expectRefusal(error, imports: imports, at: place) { try admin.adopt() }
        #expect(text == error, sourceLocation: place)
    }

    @Test func aFirstRun() throws {
        try expect(
            plan: """
                a.test:
                  Import the key as "a-test".
                  sites/a: ssl_certificate_key a.key -> kms/a-test.pem
                  sites/a: ssl_certificate a.crt -> kms/a-test.pem

                The KMS is https://kms.test.
                This server is "web1". Full handshakes will need the KMS.
                """,
            result: """
                a.test: adopted
                  The KMS signed a handshake with the key "a-test".
                  kmsctl does not renew its certificate.

                To replace a certificate that kmsctl does not renew, run `kmsctl cert import --site NAME --file FILE` \
                as the administrator.
                Run `kmsctl nginx sync --nginx-conf nginx.conf` every five minutes. It deploys new certificates.
                The server file can no longer import keys. It still has this server's API key, so delete every copy.
                The key files are still on disk: a.key. --undo returns to them until you run `kmsctl nginx \
                delete-key-files --nginx-conf nginx.conf`.
                Next, replace each key, because it has been on a disk. As the administrator, run: kmsctl key rotate \
                a-test
                  Then see "Use a bought certificate" in nginx.md.
                """)
    }

    @Test func anNginxWithoutTheModule() throws {
        try admin.replace("load_module ngx_kms_pause_module.so;", by: "", in: "nginx.conf")
        try expect(
            plan: """
                a.test:
                  Import the key as "a-test".
                  sites/a: ssl_certificate_key a.key -> kms/a-test.pem
                  sites/a: ssl_certificate a.crt -> kms/a-test.pem

                The KMS is https://kms.test.
                This server is "web1". Full handshakes will need the KMS.
                Without the optional NGINX module, each signature blocks a worker, and a deleted key keeps NGINX from \
                starting.
                """,
            result: """
                a.test: adopted
                  The KMS signed a handshake with the key "a-test".
                  kmsctl does not renew its certificate.

                To replace a certificate that kmsctl does not renew, run `kmsctl cert import --site NAME --file FILE` \
                as the administrator.
                Run `kmsctl nginx sync --nginx-conf nginx.conf` every five minutes. It deploys new certificates.
                A signature takes TIME
                  To remove this limit: REMEDY
                The server file can no longer import keys. It still has this server's API key, so delete every copy.
                The key files are still on disk: a.key. --undo returns to them until you run `kmsctl nginx \
                delete-key-files --nginx-conf nginx.conf`.
                Next, replace each key, because it has been on a disk. As the administrator, run: kmsctl key rotate \
                a-test
                  Then see "Use a bought certificate" in nginx.md.
                """)
    }

    @Test func aSecondRun() throws {
        try admin.adopt()
        let files = admin.files
        let reloads = admin.web.reloads
        try expect(
            plan: """
                a.test: unchanged
                  It already uses a key reference.
                """,
            result: """
                a.test: unchanged
                  It already uses a key reference. The KMS signs its handshakes.

                The server file can no longer import keys. It still has this server's API key, so delete every copy.
                The key files are still on disk: a.key. --undo returns to them until you run `kmsctl nginx \
                delete-key-files --nginx-conf nginx.conf`.
                """)
        #expect(admin.files == files && admin.web.reloads == reloads && admin.keyNames == ["a-test"])
    }

    @Test func aStoppedNginx() {
        admin.web.isStopped = true
        expect(
            error: """
                NGINX is not running, so no handshake can verify the change. Start it. kmsctl finds it by pid.
                """)
    }

    @Test func aDisabledKey() throws {
        try admin.addKey("old", admin.key()) { $0.isEnabled = false }
        expect(
            error: """
                cannot adopt a.test: its key is in the KMS as "old", but is disabled or revoked. Enable that key, or \
                give the site a new one.
                """)
    }

    @Test func aTakenName() throws {
        try admin.addKey("a-test")
        try expect(
            plan: """
                a.test:
                  Import the key as "a-test-SUFFIX".
                  sites/a: ssl_certificate_key a.key -> kms/a-test.pem
                  sites/a: ssl_certificate a.crt -> kms/a-test.pem

                The KMS is https://kms.test.
                This server is "web1". Full handshakes will need the KMS.
                """,
            result: """
                a.test: adopted
                  The KMS signed a handshake with the key "a-test-SUFFIX".
                  kmsctl does not renew its certificate.

                To replace a certificate that kmsctl does not renew, run `kmsctl cert import --site NAME --file FILE` \
                as the administrator.
                Run `kmsctl nginx sync --nginx-conf nginx.conf` every five minutes. It deploys new certificates.
                The server file can no longer import keys. It still has this server's API key, so delete every copy.
                The key files are still on disk: a.key. --undo returns to them until you run `kmsctl nginx \
                delete-key-files --nginx-conf nginx.conf`.
                Next, replace each key, because it has been on a disk. As the administrator, run: kmsctl key rotate \
                a-test-SUFFIX
                  Then see "Use a bought certificate" in nginx.md.
                """)
    }

    @Test func aDeniedImport() {
        admin.hasServerFile = false
        admin.hasImportCredential = false
        expect(
            error: """
                the KMS denies the operation "create". Specify a new file from `kmsctl server add`, or a credential \
                that can import with --api-key-file.
                """)
    }

    @Test func anException() throws {
        try admin.addSite("b")
        admin.options.exceptions = ["b.test"]
        try expect(
            plan: """
                a.test:
                  Import the key as "a-test".
                  sites/a: ssl_certificate_key a.key -> kms/a-test.pem
                  sites/a: ssl_certificate a.crt -> kms/a-test.pem
                b.test: skipped
                  --except leaves it as it is.

                The KMS is https://kms.test.
                This server is "web1". Full handshakes will need the KMS.
                """,
            result: """
                a.test: adopted
                  The KMS signed a handshake with the key "a-test".
                  kmsctl does not renew its certificate.
                b.test: skipped
                  --except leaves it as it is.

                To replace a certificate that kmsctl does not renew, run `kmsctl cert import --site NAME --file FILE` \
                as the administrator.
                Run `kmsctl nginx sync --nginx-conf nginx.conf` every five minutes. It deploys new certificates.
                The server file can no longer import keys. It still has this server's API key, so delete every copy.
                  To adopt a skipped site, first repeat `kmsctl server add web1`.
                The key files are still on disk: a.key. --undo returns to them until you run `kmsctl nginx \
                delete-key-files --nginx-conf nginx.conf`.
                Next, replace each key, because it has been on a disk. As the administrator, run: kmsctl key rotate \
                a-test
                  Then see "Use a bought certificate" in nginx.md.
                """)
    }

    @Test func aFailedReload() {
        admin.web.rejectsReloads = true
        expect(
            error: """
                NGINX did not reload; NGINX and its files are as before. See its error log. If it has used other KMS \
                settings since its start, restart it first. The imported keys stay in the KMS, and the next run uses \
                them.
                """, imports: true)
    }

    @Test func selfRenewal() throws {
        admin.useSelfRenewal()
        try expect(
            plan: """
                a.test:
                  Import the key as "a-test".
                  sites/a: ssl_certificate_key a.key -> kms/a-test.pem
                  sites/a: ssl_certificate a.crt -> kms/a-test.pem
                  sites/a: add include kms/acme-challenge.inc;
                  Renew a.test at https://ca.test/directory.

                The KMS is https://kms.test.
                This server is "web1". Full handshakes will need the KMS.
                By continuing, you accept the CA's terms of service.
                """,
            result: """
                a.test: adopted
                  The KMS signed a handshake with the key "a-test".

                A test renewal succeeded for 1 of 1 certificates.
                Run `kmsctl nginx sync --nginx-conf nginx.conf` every five minutes. It renews and deploys the \
                certificates.
                The server file can no longer import keys. It still has this server's API key, so delete every copy.
                The key files are still on disk: a.key. --undo returns to them until you run `kmsctl nginx \
                delete-key-files --nginx-conf nginx.conf`.
                Next, replace each key, because it has been on a disk. As the administrator, run: kmsctl key rotate \
                a-test
                  The next sync then obtains its certificate.
                """)
        #expect(admin.web.orders == 1)
    }

    @Test func aGroupWithARenewer() throws {
        try admin.addSite("a", lifetime: 90 * day)
        try admin.addRenewer()
        admin.useSelfRenewal()
        try expect(
            plan: """
                a.test:
                  Import the key as "a-test".
                  sites/a: ssl_certificate_key a.key -> kms/a-test.pem
                  sites/a: ssl_certificate a.crt -> kms/a-test.pem
                  sites/a: add include kms/acme-challenge.inc;
                  sites/http: add include kms/acme-challenge.inc;
                  The renewer on kms1 renews a.test at https://ca.test/directory, with HTTP challenges and its own \
                ACME account.
                  Its first renewal replaces an imported key. Earlier backups and a standby lack the new one. For a \
                pinned key, see `kmsctl renewer setup --imported-keys`.
                  HTTP challenges for these names no longer reach a webroot or a proxied ACME client.
                  kmsctl found no ACME client for it, but one probably renews it. Remove the site from that client, \
                and check its hooks.

                The renewer on kms1 renews this group, so --acme-email and its options are ignored.
                The KMS is https://kms.test.
                This server is "web1". Full handshakes will need the KMS.
                """,
            result: """
                a.test: adopted
                  The KMS signed a handshake with the key "a-test".
                  kmsctl found no ACME client for it, but one probably renews it. Remove the site from that client, \
                and check its hooks.

                The renewer on kms1 renews 1 of 1 certificates. Its next runs test that, and `kmsctl status` there \
                shows the result.
                Run `kmsctl nginx sync --nginx-conf nginx.conf` every five minutes. It deploys new certificates.
                The server file can no longer import keys. It still has this server's API key, so delete every copy.
                The key files are still on disk: a.key. --undo returns to them until you run `kmsctl nginx \
                delete-key-files --nginx-conf nginx.conf`.
                Next, when all servers are adopted, replace each key, because it has been on a disk.
                  On the renewer: kmsctl site rotate a-test
                """)
    }

    @Test func aSiteWithoutHandshakeAndStoredChain() throws {
        try admin.replace(" ssl;", by: " quic;", in: "sites/a")
        try admin.addKey("old", admin.key())
        admin.hasServerFile = false
        admin.hasImportCredential = false
        try expect(
            plan: """
                a.test:
                  Use the key "old" in the KMS.
                  sites/a: ssl_certificate_key a.key -> kms/a-test.pem
                  sites/a: ssl_certificate a.crt -> kms/a-test.pem

                The KMS is https://kms.test.
                Full handshakes will need the KMS.
                """,
            result: """
                a.test: adopted
                  The key "old" signs and NGINX has loaded it, but no local handshake reaches this site. Test it with \
                a client.
                  kmsctl does not renew its certificate.

                Other servers cannot follow old, because no chain was stored: the KMS denies the operation "store".
                To replace a certificate that kmsctl does not renew, run `kmsctl cert import --site NAME --file FILE` \
                as the administrator.
                Run `kmsctl nginx sync --nginx-conf nginx.conf` every five minutes. It deploys new certificates.
                The key files are still on disk: a.key. --undo returns to them until you run `kmsctl nginx \
                delete-key-files --nginx-conf nginx.conf`.
                Next, replace each key, because it has been on a disk. As the administrator, run: kmsctl key rotate old
                  Then see "Use a bought certificate" in nginx.md.
                """)
    }

    @Test func noResumption() throws {
        try admin.addSite("a", key: PrivateKey.generateRSA(bits: 1_024, exponent: 65_537, in: TestContext.get()))
        try admin.addLine("ssl_session_tickets off;")
        try expect(
            plan: """
                a.test:
                  Import the key as "a-test".
                  sites/a: ssl_certificate_key a.key -> kms/a-test.pem
                  sites/a: ssl_certificate a.crt -> kms/a-test.pem
                  Warning: clients cannot resume TLS sessions, so each connection needs a signature from the KMS, and \
                fails during an outage. Set `ssl_session_cache shared:tls:10m;`, or turn session tickets on.

                The KMS is https://kms.test.
                This server is "web1". Full handshakes will need the KMS.
                """)
    }
}
