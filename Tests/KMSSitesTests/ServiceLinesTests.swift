// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSChains
import KMSServices
import KMSServing
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

/// The printed changes, applied to configurations in which the site is one of several.
struct ServiceLinesTests {
    private let folder: ConfigurationFolder
    private let chain: CertificateChain
    private var home: String { folder.path.realPath }

    init() throws {
        folder = try ConfigurationFolder()
        let (ca, context) = (try TestCA("CA"), try TestContext.get())
        var chains: [CertificateChain] = []
        for (name, key) in [
            ("www", try PrivateKey.generateRSA(bits: 2_048, exponent: 65_537, in: context)),
            ("other", try MemoryKMS().versions[0]),
        ] {
            let chain = try CertificateChain(
                key.certificate(from: .now, names: [name + ".example.com"], by: ca), candidates: [])
            let pem = String(decoding: try chain.pem(), as: UTF8.self)
            try folder.write(pem, to: name + ".crt")
            try folder.write(key.pem().text, to: name + ".key")
            try folder.write(pem + key.pem().text, to: name + ".pem")
            chains.append(chain)
        }
        chain = chains[0]
    }

    /// - Parameter files: DIR stands for their folder. The first `roots` are the main files.
    /// - Returns: the files after the changes, with NEW for the service's file without its extension.
    private func changed(_ program: String, _ files: KeyValuePairs<String, String>, roots: Int = 1) throws -> [String] {
        for (name, text) in files {
            try PrivateFile.makeFolder(of: "\(home)/\(name)")
            try folder.write(text.replacing("DIR", with: home), to: name)
        }
        let probe = TLSProbe(try #require(SocketAddress("127.0.0.1:2")), serverName: "www.example.com")
        let record: [String: Any] = [
            "format": 1, "program": program, "stem": "www", "key": "www", "host": "www.example.com", "user": "root",
            "probe": try JSONSerialization.jsonObject(with: JSONEncoder().encode(probe)), "reloadCommand": "true",
            "isPending": true, "unit": program,
        ]
        let stem = "\(home)/services/\(program)/www"
        try PrivateFile.makeFolder(of: stem)
        try JSONSerialization.data(withJSONObject: record).write(to: URL(filePath: stem + ".json"))
        let service = try Service.read(stem + ".json", below: home + "/services").get()
        let edits = ServiceSteps(service, chain: chain, files: files.prefix(roots).map { "\(home)/\($0.key)" })
            .configuration
        let commands = edits.filter { $0.action == .run }.flatMap(\.lines)
        let texts = files.map { name, text in
            var lines = text.split(separator: "\n", omittingEmptySubsequences: false).map { [String($0)] } + [[]]
            for edit in edits where edit.file == "\(home)/\(name)" {
                let index = (edit.line ?? lines.count) - 1
                if edit.action == .replace { lines[index].removeFirst() }
                lines[index].insert(contentsOf: edit.lines, at: edit.action == .replace ? 0 : lines[index].count)
            }
            return lines.joined().joined(separator: "\n")
        }
        return (texts + commands).map { $0.replacing(stem, with: "NEW").replacing(home, with: "DIR") }
    }

    @Test func apacheKeepsItsOtherHostAndItsCiphers() throws {
        let other =
            "<VirtualHost *:443>\nSSLCertificateFile DIR/other.pem\nSSLCertificateChainFile DIR/other.crt\n</VirtualHost>"
        let result = try changed(
            "apache",
            [
                "apache2.conf": "SSLCipherSuite AESGCM:!aNULL\nIncludeOptional sites/*.conf",
                "sites/a.conf": other,
                "sites/b.conf":
                    "<VirtualHost *:443>\n  SSLCertificateFile DIR/www.pem\n  SSLCertificateChainFile DIR/www.crt\n</VirtualHost>",
                "sites/c.conf":
                    "<VirtualHost *:8443>\nSSLCertificateFile \"DIR/www.crt\"\nSSLCertificateKeyFile DIR/www.key\nSSLCipherSuite \"HIGH\"\n</VirtualHost>",
                "sites/d.disabled": "SSLCertificateFile DIR/www.pem",
            ])
        #expect(result[1] == other && result[4] == "SSLCertificateFile DIR/www.pem")
        #expect(
            result[2]
                == "<VirtualHost *:443>\n  SSLCertificateFile NEW.pem\n  SSLCertificateKeyFile NEW.key\n  SSLCipherSuite AESGCM:!aNULL:!kRSA\n</VirtualHost>"
        )
        #expect(
            result[3]
                == "<VirtualHost *:8443>\nSSLCertificateFile \"NEW.pem\"\nSSLCertificateKeyFile NEW.key\nSSLCipherSuite \"HIGH:!kRSA\"\n</VirtualHost>"
        )
    }

    @Test func haproxyGetsEachBindLineListAndFolder() throws {
        let both = String(decoding: try Data(contentsOf: URL(filePath: home + "/www.pem")), as: UTF8.self)
        let result = try changed(
            "haproxy",
            [
                "haproxy.cfg":
                    "global\n crt-base DIR\n chroot /var/lib\nfrontend a\n bind :443 ssl crt other.pem crt www.pem\n bind :444 ssl crt-list DIR/list\n bind :445 ssl crt DIR/certs",
                "list": "DIR/other.pem other.example.com\nDIR/www.pem [alpn h2] www.example.com", "certs/www.pem": both,
            ])
        #expect(
            result[0].contains("crt other.pem crt NEW.pem") && !result[0].contains("chroot")
                && !result[0].contains("async"))
        #expect(result[1] == "DIR/other.pem other.example.com\nNEW.pem [alpn h2] www.example.com")
        #expect(result.last == "ln -sf NEW.pem DIR/certs/www.pem")
    }

    @Test func postgresqlGetsAnOverrideAndEachCluster() throws {
        let lines = "ssl_cert_file = 'DIR/www.crt'\nssl_key_file = 'DIR/www.key'"
        let new = "ssl_cert_file = 'NEW.pem'\nssl_key_file = 'NEW.key'"
        let result = try changed(
            "postgresql",
            [
                "a/postgresql.conf": "data_directory = 'DIR/data'\n" + lines, "b/postgresql.conf": lines,
                "c/postgresql.conf": "ssl_cert_file = 'DIR/other.crt'",
                "data/postgresql.auto.conf": "ssl_key_file = '../www.key'",
                "a/environment": "", "b/environment": "", "c/environment": "",
            ], roots: 3)
        #expect(result[0].hasSuffix(new) && result[1] == new && result[3] == "ssl_key_file = 'NEW.key'")
        #expect(result[4...6].map { $0.contains("OPENSSL_CONF = '") } == [true, true, false])
    }

    @Test func aWatchedClusterWithTheDefaultFilesGetsLines() throws {
        let result = try changed(
            "postgresql",
            [
                "a/postgresql.conf": "ssl_cert_file = 'DIR/www.pem'", "b/postgresql.conf": "port = 2",
                "b/environment": "",
            ], roots: 2)
        #expect(result[1].hasSuffix("ssl_key_file = 'NEW.key'") && result[2].contains("OPENSSL_CONF"))
    }

    @Test func postfixGetsAnOverrideInMasterCF() throws {
        let result = try changed(
            "postfix",
            [
                "main.cf": "smtpd_tls_chain_files = DIR/www.key, DIR/www.crt",
                "master.cf":
                    "smtp inet smtpd\nsubmission inet smtpd\n  -o smtpd_tls_cert_file=DIR/www.pem\n  -o smtpd_tls_exclude_ciphers=aNULL",
            ], roots: 2)
        #expect(
            result[0].hasPrefix(
                "smtpd_tls_chain_files =\nsmtpd_tls_cert_file = NEW.pem\nsmtpd_tls_key_file = NEW.key\n"))
        #expect(
            result[1].hasSuffix(
                "  -o smtpd_tls_cert_file=NEW.pem\n  -o smtpd_tls_key_file=NEW.key\n  -o smtpd_tls_exclude_ciphers=kRSA,aNULL"
            ))
    }

    @Test func dovecotsSecondSiteLeavesTheFirst() throws {
        let first = "ssl_cert = <DIR/other.crt\nssl_key = <DIR/other.key"
        let result = try changed("dovecot", ["dovecot.conf": first])
        #expect(
            result[0].hasPrefix(first + "\nlocal_name www.example.com {\n") && result[0].contains("import_environment"))
    }

    @Test func mosquittoGetsEachListener() throws {
        let files = "certfile DIR/www.crt\nkeyfile DIR/www.key"
        let result = try changed(
            "mosquitto",
            [
                "mosquitto.conf": "include_dir DIR/conf.d",
                "conf.d/a.conf": "listener 1\n\(files)\nciphers AES256\nlistener 2\n\(files)",
            ])
        #expect(
            result[1].hasPrefix(
                "listener 1\ncertfile NEW.pem\nkeyfile NEW.key\nciphers AES256:!kRSA\nlistener 2\ncertfile NEW.pem\nciphers DEFAULT:"
            ))
    }
}
