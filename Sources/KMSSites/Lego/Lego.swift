// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSChains
import KMSSupport
import KMSTransport
import OpenSSLCrypto

/// The ACME client lego, version 4 or 5. It sees only the CSR.
///
/// Each call gets an empty directory with a link to the shared accounts. So lego never finds an old certificate, and
/// never overwrites one of the operator's.
package final class Lego: ACMEClient {
    private let state: String
    private let options: LegoOptions
    private var version: Int = 4
    /// Whether lego's messages appear only after a failure.
    var isQuiet: Bool = false
    private var accounts: String { Target.absolute(state) + "/accounts" }

    /// DNS changes can take many minutes to propagate.
    private static var timeoutSeconds: Int { 3_600 }

    package init(state: String, options: LegoOptions) { (self.state, self.options) = (state, options) }

    package var server: String { options.server }

    package var settings: [String] { options.words }

    package func advice(on chain: CertificateChain?) -> RenewalAdvice {
        // The same CAs that lego trusts.
        let files = options.variable("LEGO_CA_CERTIFICATES")?.split(separator: ":")
        var tls = TLSOptions(authorities: files?.flatMap { (try? KeyFileInput.authorities(String($0))) ?? [] })
        tls.addsSystemAuthorities = ["1", "t", "true"].contains(
            options.variable("LEGO_CA_SYSTEM_CERT_POOL")?.lowercased())
        tls.serverName = options.variable("LEGO_CA_SERVER_NAME")
        return RenewalAdvice(directory: server, chain: chain, tls: tls, proxy: .fromEnvironment(options.variable))
    }

    package func checkReady() throws {
        for account in Self.paths(in: accounts).flatMap(Self.paths) {
            // lego writes these in place. If it is killed or the disk is full, they stay empty and every run fails.
            for path in Self.keys(in: account) + Self.keys(in: account + "/keys") + [account + "/account.json"] {
                var status = stat()
                if lstat(path, &status) == 0, status.st_size == 0 { rename(path, path + ".empty") }
            }
        }
        try checkInstallation()
    }

    /// Whether lego runs, and can read its accounts. This changes nothing.
    package func checkInstallation() throws {
        version = try installedVersion()
        for account in Self.paths(in: accounts).flatMap(Self.paths) {
            // lego 5 would replace the registration, and the old account could no longer revoke its certificates.
            if version == 5, Self.keys(in: account).isEmpty, !Self.keys(in: account + "/keys").isEmpty {
                throw CommandFailure(
                    .issuance, "lego 5 is installed, but \(account) has the format of lego 4",
                    remedy: "Run: lego migrate --account-only --path \(state.shellWord)")
            }
        }
    }

    /// Registers an account if there is none.
    package func order(_ request: String, for names: [AlternativeName], in directory: String) throws {
        let file = directory + "/request.csr"
        try PrivateFile.write(Array(request.utf8), to: file)
        let hasAddress = names.contains { if case .address = $0 { true } else { false } }
        try run(
            options.run(version: version, own: ["--path", directory, "--csr", file]), in: directory,
            result: "the stored certificate is unchanged",
            hint: hasAddress && version < 5 ? " lego 4.9 cannot order IP addresses: use 4.35 or later." : "")
    }

    /// - Parameter reason: the reason code of RFC 5280.
    package func revoke(_ chain: CertificateChain, reason: Int, in directory: String) throws {
        let file = "\(directory)/certificates/\(chain.serial.lowercased()).crt"
        try PrivateFile.makeFolder(of: file)
        try PrivateFile.write(chain.pem(), to: file)
        let common =
            ["--path", directory, version < 5 ? "--domains" : "--cert.name", chain.serial.lowercased()]
            + options.account(version: version)
        let command = version < 5 ? common + ["revoke"] : ["certificates", "revoke"] + common
        try run(
            command + ["--keep", "--reason", "\(reason)"], in: directory,
            result: "the CA did not confirm the revocation",
            hint: " Use the --state, --server and --email with which the certificate was ordered.")
    }

    private func run(_ arguments: [String], in directory: String, result: String, hint: String) throws {
        try PrivateFile.makeFolder(of: accounts + "/.")
        guard symlink(accounts, directory + "/accounts") == 0 else { throw PrivateFile.failure(directory) }
        defer { unlink(directory + "/accounts") }
        let log = isQuiet ? directory + "/lego.log" : nil
        do {
            try Subprocess.run(
                ["lego"] + arguments, environment: options.environment, seconds: Self.timeoutSeconds, outputFile: log)
        } catch {
            if let bytes = try? log.map({ try GivenFile(path: $0).bytes }) {
                Output.write(String(decoding: bytes, as: UTF8.self))
            }
            throw CommandFailure(
                .issuance, "lego \(error.reason); \(result)", remedy: "See lego's messages above." + hint)
        }
    }

    private func installedVersion() throws -> Int {
        let (text, failure) = try Subprocess.capture(environment: options.environment) { _ in ["lego", "--version"] }
        if let failure, !failure.hasStarted {
            throw CommandFailure(.issuance, "lego \(failure.reason)", remedy: "Install it: apt install lego.")
        }
        let name = text.split(whereSeparator: \.isWhitespace).drop { $0 != "version" }.dropFirst().first ?? ""
        guard name.contains("."), let major = Int(name.trimmingPrefix("v").prefix { $0 != "." }), major > 0 else {
            // Debian's build calls its version "dev". Only lego 5 has the command `migrate`.
            let help = try Subprocess.capture(environment: options.environment) { _ in ["lego", "--help"] }.output
            return help.split(whereSeparator: \.isWhitespace).contains("migrate") ? 5 : 4
        }
        guard major <= 5 else {
            throw CommandFailure(
                .issuance, "lego \(name) is not supported", remedy: "Install lego 4 or 5, or upgrade kmsctl.")
        }
        return major
    }

    private static func keys(in folder: String) -> [String] { paths(in: folder).filter { $0.hasSuffix(".key") } }

    private static func paths(in folder: String) -> [String] {
        ((try? GivenFile.names(inFolder: folder)) ?? []).map { "\(folder)/\($0)" }
    }
}
