// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import Glibc
import KMSAdmin
import KMSSupport

/// The ACME client lego, version 4. It sees only the CSR.
package struct Lego: ACMEClient {

    private let directory: String
    private let options: [String]

    /// DNS changes can take many minutes to propagate.
    private static var timeoutSeconds: Int { 3_600 }

    package static func validate(_ options: [String]) throws {
        guard !options.isEmpty else {
            throw ValidationError("Specify lego's options after --, such as: -- --email ADDRESS --accept-tos --http")
        }
        if let word = options.first(where: ["renew", "--new-key", "--force", "--domain", "--metrics-file"].contains) {
            throw ValidationError("\(word) belongs to kmsctl, so it must come before the --.")
        }
        for option in options where option.hasPrefix("-") {
            guard ["path", "csr", "c", "domains", "d"].contains(option.drop { $0 == "-" }.prefix { $0 != "=" }) else {
                continue
            }
            throw ValidationError("Omit lego's option \(option). Use --domain and --state before the -- instead.")
        }
    }

    package init(directory: String, options: [String]) { (self.directory, self.options) = (directory, options) }

    /// lego inherits the lock, because it may outlive a kmsctl that is killed.
    package func whileLocked(_ body: () throws -> Bool) throws -> Bool {
        try PrivateFile.makeFolder(of: requestFile)
        return try DirectoryLock.holding(directory, isInherited: true, body)
    }

    private var requestFile: String { directory + "/request.csr" }

    private var environment: ChildEnvironment {
        let provider = value(of: "dns") ?? value(of: "http.s3-bucket").map { _ in "s3" }
        return .lego(provider: provider, runsScript: provider == "exec" || value(of: "run-hook") != nil)
    }

    private func value(of name: String) -> String? {
        let words = options.flatMap { $0.split(separator: "=", maxSplits: 1) }.map(String.init)
        return zip(words, words.dropFirst()).first { $0.0 == "-" + name || $0.0 == "--" + name }?.1
    }

    /// Registers an account if there is none, and orders a certificate.
    package func run(_ request: String) throws {
        removeEmptyAccountFiles()
        try PrivateFile.write(Array(request.utf8), to: requestFile)
        let arguments = ["lego", "--path", directory, "--csr", requestFile] + options
        do {
            try Subprocess.run(
                arguments + (options.contains("run") ? [] : ["run"]), environment: environment,
                seconds: Self.timeoutSeconds)
        } catch {
            throw CommandFailure(
                .issuance, "lego \(error.reason); the stored certificate is unchanged",
                remedy: error.hasStarted ? "See lego's messages above." : "Install it: apt install lego.")
        }
    }

    /// lego names the files after a domain, so they are recognized by their public key.
    package func certificates(for key: Sobject) -> [Issued] {
        Self.paths(in: directory + "/certificates").filter { $0.hasSuffix(".crt") }.compactMap { path in
            (try? CertificateChain(file: path)).flatMap { $0.isFor(key) ? (path, $0) : nil }
        }
    }

    /// lego writes accounts/SERVER/EMAIL/account.json and keys/EMAIL.key in place. If it is killed or the disk is
    /// full, they stay empty, and every later run fails.
    private func removeEmptyAccountFiles() {
        for account in Self.paths(in: directory + "/accounts").flatMap(Self.paths) {
            for path in Self.paths(in: account + "/keys") + [account + "/account.json"] {
                var status = stat()
                if lstat(path, &status) == 0, status.st_size == 0 { unlink(path) }
            }
        }
    }

    private static func paths(in folder: String) -> [String] {
        ((try? GivenFile.names(inFolder: folder)) ?? []).map { "\(folder)/\($0)" }
    }
}
