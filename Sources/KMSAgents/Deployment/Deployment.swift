// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import Glibc
import KMSAdmin
import KMSModel
import KMSSupport

/// One run of `kmsctl agent deploy`.
///
/// Key reference and chain share one file, so one rename replaces both. FILE.previous holds the old content until the
/// server has reloaded. If it exists at the start, an earlier run was interrupted, and this one completes it.
package struct Deployment {
    private let name: String
    private let store: ChainStore
    private let commands: (test: String, reload: String)
    private let rules: CertificateRules
    private let connect: Connect
    private let file: String
    private var previous: String { file + ".previous" }

    private static var timeoutSeconds: Int { 300 }

    package init(
        key: String, store: ChainStore, output: String, commands: (test: String, reload: String),
        rules: CertificateRules, connect: @escaping Connect
    ) {
        (name, self.store, file) = (key, store, Path.target(of: output))
        (self.commands, self.rules, self.connect) = (commands, rules, connect)
    }

    /// The chain that the server was last told to load.
    package var served: CertificateChain? {
        try? CertificateChain(file: PrivateFile.exists(previous) ? previous : file)
    }

    /// Returns whether the server was reloaded.
    package func run() throws -> Bool {
        try writing {
            for path in [file, previous] {
                try PrivateFile.checkPlace(path)
                try PrivateFile.checkContent(
                    of: path, isOnly: "a key reference and its chain", labels: ["PKCS#11 PROVIDER URI", "CERTIFICATE"])
            }
        }
        // The agents of other sites wait, so that their tests and reloads never see an untested file.
        return try DirectoryLock.holding(Path.parent(of: file), isInherited: false) {
            if let content = try connect().closing(newContent) {
                try writing {
                    if !PrivateFile.exists(previous) {
                        try PrivateFile.write((try? GivenFile(path: file).bytes) ?? [], to: previous, mode: 0o644)
                    }
                    try PrivateFile.write(content, to: file, mode: 0o644)
                }
            }
            guard PrivateFile.exists(previous) else { return false }
            try test()
            try reload()
            try writing { _ = try PrivateFile.remove(previous) }
            return true
        }
    }

    /// Returns nil if the file is up to date.
    private func newContent(_ kms: any KeyManager) throws -> [UInt8]? {
        guard let chain = try store.read(name, kms) else {
            _ = try kms.key(name)
            let place = store.chainFile ?? "\"\(kms.certificateName(ofKey: name) ?? name)\""
            throw CommandFailure(
                .notFound, "the key \"\(name)\" has no active certificate in \(place)",
                remedy: "Store one with `kmsctl cert renew` or `kmsctl cert import`.")
        }
        if kms.isAtFallbackNode, let installed = try? CertificateChain(file: file), installed.expiry > chain.expiry {
            Output.note("the standby KMS has an older certificate, which is ignored")
            return nil
        }
        guard let key = try kms.version(ofKey: name, for: chain), let reference = try kms.view(key).reference() else {
            throw TLSEntry.mismatch
        }
        guard key.isUsable else {
            throw CommandFailure(
                .data, "the certificate's key \"\(key.name ?? name)\" is disabled or not active",
                remedy: "Enable it, or obtain a certificate for an active key.")
        }
        try ServerCertificate(chain.certificates, rules: rules).check(host: nil)
        if let problem = try chain.brokenLink() {
            throw CommandFailure(.data, problem, remedy: "Get the complete chain from the CA again.")
        }
        let content = Array(reference.utf8) + (try chain.pem())
        guard (try? GivenFile(path: file).bytes) != content else { return nil }
        // The configuration test does not sign, so it would miss a lacking permission.
        try kms.testSignature(with: key)
        return content
    }

    private func test() throws {
        do {
            try Subprocess.run(["/bin/sh", "-c", commands.test], environment: .module, seconds: Self.timeoutSeconds)
        } catch {
            // Otherwise two sites without a usable file would undo each other's repair forever.
            let canRestore = served.map { $0.expiry > rules.now } ?? false
            if canRestore, rename(previous, file) != 0 { throw OutputFolder.failure(file) }
            throw CommandFailure(
                .input,
                "the configuration test \(error.reason); "
                    + (canRestore
                        ? "\(file) was rolled back" : "\(file) was kept, because it has no valid predecessor"),
                remedy: "Fix the error above. The next run tries again.")
        }
    }

    private func reload() throws {
        do {
            try Subprocess.run(["/bin/sh", "-c", commands.reload], environment: .module, seconds: Self.timeoutSeconds)
        } catch {
            throw CommandFailure(
                .unreachable, "\(file) is installed, but the reload command \(error.reason)",
                remedy: "Start the server if it is stopped. The next run reloads it.")
        }
    }

    /// Gives file errors the agents' exit code for them.
    private func writing(_ body: () throws -> Void) throws {
        do {
            try body()
        } catch let failure as CommandFailure {
            throw CommandFailure(.cannotCreate, failure.message, remedy: failure.remedy)
        }
    }
}
