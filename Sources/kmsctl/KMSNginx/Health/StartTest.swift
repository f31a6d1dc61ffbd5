// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSHealth
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// Whether NGINX would start again. The running one does not show that, because it has loaded its files already.
package struct StartTest {

    /// It holds for `validity`, or until a file changes that NGINX reads at its start.
    package typealias Pass = SyncState.Pass

    package let inventory: Inventory
    package let now: Int64

    private var nginx: LocalNginx { inventory.nginx }

    private var validity: Int64 { inventory.sites.count > Survey.maxSitesForQuickTest ? 86_400 : 3_600 }

    /// The record of a test that the caller has just seen pass.
    func pass() throws -> Pass { Pass(files: try digestOfFiles(), time: now) }

    /// Runs `nginx -t`, unless the last test still holds.
    package func run(after last: Pass?) throws -> Pass {
        let current = try pass()
        if let last, last.files == current.files, (now - validity...now).contains(last.time) { return last }
        let (output, failure) = try Subprocess.capture(
            ["/bin/sh", "-c", nginx.testCommand], environment: nginx.testEnvironment)
        guard let failure else { return current }
        var problem = cause(in: output) ?? CommandFailure(.input, "its test \(failure.reason)", remedy: Self.remedy)
        problem.message = "NGINX would not start again: " + problem.message
        throw problem
    }

    private static var remedy: String { "Fix the error that `nginx -t` prints." }

    private func cause(in output: String) -> CommandFailure? {
        guard let line = output.split(separator: "\n").first(where: { $0.contains("[emerg] ") }),
            let marker = line.firstRange(of: "[emerg] ")
        else { return nil }
        let error = String(line[marker.upperBound...].drop(while: "0123456789#: ".contains))
        if error.contains(NginxProgram.moduleName) { return CommandFailure(.input, error, remedy: moduleRemedy) }
        if error.contains("kms_openssl.so") || error.contains("ENGINE_by_id(\"kms\")") {
            return CommandFailure(.input, error, remedy: Distribution.current.providerRemedy)
        }
        if error.contains("\"ssl_engine\" directive is"), let file = ProviderFile.installed(in: nginx),
            nginx.configuration.kmsProviders.isEmpty
        {
            return CommandFailure(.input, error, remedy: "Run `rm \(file.path.shellWord)`, and then \(adopt).")
        }
        if HTTPChallenge(nginx).isSnippetMissing {
            return CommandFailure(.input, error, remedy: "Run `\(SyncTimer.command(with: nginx.option))`.")
        }
        if error.contains("cannot load certificate key"), let problem = lackOfLoader { return problem }
        // NGINX quotes a key's URI with its PIN, and an inline key.
        guard !["pin-value", "data:"].contains(where: { error.contains($0) }) else { return nil }
        guard error.contains("key \"engine:") else { return CommandFailure(.input, error, remedy: Self.remedy) }
        return CommandFailure(
            .input, error,
            remedy:
                "Check the key's label, that NGINX loads our engine (pkcs11.md), and the variables of \(NginxUnit.name)."
        )
    }

    private var adopt: String { "`kmsctl nginx adopt\(nginx.option)`" }

    /// The remedy for an NGINX module that is missing, or was built for another NGINX.
    private var moduleRemedy: String {
        let without = " To go on without the module, delete its `load_module` line, and run \(adopt)."
        // The package's line has a relative path.
        guard let program = nginx.program, let module = nginx.configuration.kmsModules.first, module.hasPrefix("/")
        else { return NginxProgram.moduleRemedy + without }
        return program.rebuildRemedy(for: module) + without
    }

    private var lackOfLoader: CommandFailure? {
        guard inventory.sites.contains(where: \.isManaged) else { return nil }
        do {
            guard !nginx.hasModule, let library = try LoaderSetup(nginx).libraries.first else { return nil }
            return CommandFailure(
                .input, "\(nginx.path) lacks the line `\(LoaderSetup.line(loading: library))`",
                remedy: "Run \(adopt). If a template writes that file, add the line there.")
        } catch {
            return CommandFailure(error)
        }
    }

    private func digestOfFiles() throws -> String {
        let configuration = nginx.configuration
        var paths = configuration.paths + configuration.values(of: "load_module").map(configuration.resolveInPrefix)
        paths += inventory.sites.flatMap { [$0.certificateFile, $0.keyFile] }
        paths += NginxProcess(configuration)?.libraries ?? []
        paths += [
            nginx.program?.path, ModuleSettings.path, OpenSSLConfiguration.defaultPath,
            OpenSSLConfiguration.enginesFolder, OpenSSLConfiguration.providersFolder,
        ].compactMap(\.self)
        let versions = Set(paths).sorted().map { path in
            var status = stat()
            guard stat(path, &status) == 0 else { return path }
            return "\(path) \(status.st_ino) \(status.st_ctim.tv_sec) \(status.st_ctim.tv_nsec)"
        }
        return try Array(versions.joined(separator: "\n").utf8).sha256
    }
}
