// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import Glibc
import KMSAdmin
import KMSSupport

/// The installed NGINX: how it was built, and whether it can load keys.
package struct NginxProgram: Sendable {
    package enum KeyTest {
        case passed
        /// The end of NGINX's output.
        case failed(String)
        case notRun(reason: String)
    }

    package static var moduleName: String { "ngx_kms_pause_module" }
    static var defaultPrefix: String { "/usr/local/nginx" }
    /// Nil if NGINX is not installed.
    package static let installed: Result<NginxProgram?, any Error> = Result {
        try NginxProgram(
            searching: (Environment.value("PATH") ?? "") + ":/usr/local/sbin:/usr/sbin:/usr/local/nginx/sbin")
    }

    package let path: String
    package let hasStaticModule: Bool
    package let supportsEngines: Bool
    /// Whether it has a shared OpenSSL that can load a provider.
    package let supportsProviders: Bool
    /// The words of `nginx -V`.
    private let build: [String]

    /// Returns nil if no `nginx` in PATH or in the usual directories can be run.
    package init?() {
        guard let installed = try? Self.installed.get() else { return nil }
        self = installed
    }

    private init?(searching folders: String) throws {
        let programs = Subprocess.programs(named: "nginx", in: folders)
        guard let path = programs.first else { return nil }
        let result = try Subprocess.capture([path, "-V"], environment: .basic)
        if let failure = result.failure {
            throw CommandFailure(
                .input, "`\(path) -V` \(failure.reason): \(result.output.prefix { !$0.isNewline })",
                remedy: "Repair NGINX's installation.")
        }
        self.path = path
        build = result.output.shellWords ?? result.output.split(whereSeparator: \.isWhitespace).map(String.init)
        // `nginx -V` shows none of these facts, so the binary's symbol names decide. A wrapper script can precede it in PATH.
        let binary = programs.lazy.compactMap { try? GivenFile(path: $0, limit: 256 << 20).bytes }
            .first { $0.starts(with: "\u{7F}ELF".utf8) }
        hasStaticModule = binary.map { Self.hasString(startingWith: Self.moduleName + "\0", in: $0) } ?? false
        supportsEngines = binary.map { Self.hasString(startingWith: "ENGINE_by_id", in: $0) } ?? true
        let libraries = ["libcrypto.so.3\0", "libcrypto.so.4\0"]
        supportsProviders =
            binary.map { file in libraries.contains { Self.hasString(startingWith: $0, in: file) } } ?? true
    }

    /// Splitting the binary into its strings would take a sixth of the CPU time of `kmsctl status`.
    private static func hasString(startingWith text: String, in binary: [UInt8]) -> Bool {
        guard let first = text.utf8.first else { return false }
        return binary.withUnsafeBytes { bytes in
            guard let start = bytes.baseAddress else { return false }
            var offset = 1
            while offset < bytes.count, let found = memchr(start + offset, Int32(first), bytes.count - offset) {
                offset = UnsafeRawPointer(found) - start
                if bytes[offset - 1] == 0, bytes[offset...].starts(with: text.utf8) { return true }
                offset += 1
            }
            return false
        }
    }

    /// The configuration file that it reads without `-c`.
    package var configurationPath: String { Self.path(option("--conf-path") ?? "conf/nginx.conf", in: prefix) }

    /// Where its dynamic modules belong.
    private var moduleDirectory: String { Self.path(option("--modules-path") ?? "modules", in: prefix) }

    /// The absolute path of the NGINX module's file, if one for this NGINX is in a usual place.
    package func installedModule(for site: NginxConfiguration) -> String? {
        // The manual's build from source writes to the first two directories, and the package installs to the third.
        let ours = ["/usr/local/lib/nginx", "/usr/local/lib/nginx/" + (versionText ?? ""), "/usr/lib/nginx/modules"]
        let folders = [moduleDirectory, Self.path("modules", in: prefix)] + ours
        return folders.map { Self.path(Self.moduleName + ".so", in: $0) }.first { file in
            guard access(file, R_OK) == 0, case .passed = test(loading: file, for: site) else { return false }
            return true
        }
    }

    package var prefix: String { option("--prefix") ?? Self.defaultPrefix }

    /// The PID file without a `pid` directive. It can be relative to the prefix.
    var pidPath: String { option("--pid-path") ?? "logs/nginx.pid" }

    /// An absolute path. An empty folder is the working directory.
    package static func path(_ path: String, in folder: String) -> String {
        guard !path.hasPrefix("/") else { return path }
        return Target.absolute(folder.isEmpty || folder.hasSuffix("/") ? folder + path : "\(folder)/\(path)")
    }

    private func option(_ name: String) -> String? {
        build.last { $0.hasPrefix(name + "=") }.map { String($0.dropFirst(name.count + 1)) }
    }

    /// Whether a reload reuses the keys of unchanged files by default.
    package var inheritsKeys: Bool { version?.lexicographicallyPrecedes([1, 27, 4]) == false }

    /// The version, or nil for a fork with its own numbering.
    var versionText: String? {
        build.first { $0.hasPrefix("nginx/") || $0.hasPrefix("openresty/") }?.fileName
    }

    private var version: [Int]? { versionText?.split(separator: ".").compactMap { Int($0) } }

    /// Runs `nginx -t` on a temporary configuration that loads these keys as `site` does.
    ///
    /// A test of `site` itself would bind its ports, and create its logs, PID file and cache directories.
    ///
    /// - Parameter libraries: the files that `site` is about to load.
    package func test(
        _ pairs: [(key: String, certificate: String)], of site: NginxConfiguration, loading libraries: [String] = []
    ) -> KeyTest {
        guard build.contains("--with-http_ssl_module"), !build.contains("--without-http") else {
            return .notRun(reason: "\(path) has no HTTPS support")
        }
        return test { configuration(pairs, site, libraries: libraries, in: $0) }
    }

    /// Runs `nginx -t` on a temporary configuration that only loads this library.
    package func test(loading library: String, for site: NginxConfiguration) -> KeyTest {
        // The user that NGINX was built with need not exist.
        let lines = [line("load_module", [library])] + site.mainArguments(of: "user").map { line("user", $0) }
        return test { lines.joined() + line("pid", [$0 + "/pid"]) + "error_log stderr; events {}" }
    }

    private func line(_ name: String, _ arguments: some Sequence<String>) -> String {
        name + arguments.map { " " + NginxDirective.quoted($0) }.joined() + ";"
    }

    /// - Parameter text: returns a configuration that writes only to the given directory.
    private func test(_ text: (String) -> String) -> KeyTest {
        let log = version?.lexicographicallyPrecedes([1, 19, 5]) == true ? [] : ["-e", "stderr"]
        var file = ""
        do {
            let (output, failure) = try Subprocess.capture(environment: .nginxTest) { folder in
                file = folder + "/nginx.conf"
                try PrivateFile.write(Array(text(folder).utf8), to: file)
                return [path, "-t", "-q", "-c", file] + log
            }
            guard let failure else { return .passed }
            let lines = output.split(separator: "\n").suffix(4).joined(separator: "; ")
            return .failed("\(path) \(failure.reason): \(lines.replacing(file, with: "(temporary)"))")
        } catch {
            return .notRun(reason: (error as? CommandFailure)?.message ?? "\(error)")
        }
    }

    private func configuration(
        _ pairs: [(key: String, certificate: String)], _ site: NginxConfiguration, libraries: [String],
        in folder: String
    ) -> String {
        func absolute(_ value: String) -> String {
            guard KeySource(withoutFile: value) == nil else { return value }
            let path = site.resolve(value)
            return path.hasPrefix("/") ? path : "\(Path.resolved(".") ?? ".")/\(path)"
        }
        let modules = site.kmsModules + site.kmsProviders + libraries
        var lines = modules.map { line("load_module", [site.resolveInPrefix($0)]) }
        lines += site.arguments(of: "ssl_engine").map { line("ssl_engine", $0) }
        // NGINX gives the temporary directories of third-party modules to this user, even in a test.
        lines += site.mainArguments(of: "user").map { line("user", $0) }
        lines += [line("pid", [folder + "/pid"]), "error_log stderr; events {} http { access_log off;"]
        // The site can have a lower security level than the default.
        lines.append("ssl_ciphers DEFAULT:@SECLEVEL=0;")
        for name in ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        where !build.contains("--without-http_\(name)_module") {
            lines.append(line(name + "_temp_path", ["\(folder)/\(name)"]))
        }
        for (key, certificate) in pairs {
            lines += ["server {", line("listen", ["unix:\(folder)/socket", "ssl"])]
            lines.append(line("ssl_certificate", [absolute(certificate)]))
            lines += [line("ssl_certificate_key", [absolute(key)]), "}"]
        }
        return lines.joined(separator: "\n") + "}\n"
    }
}

extension NginxConfiguration {
    /// Whether NGINX has the NGINX module, by `load_module` or built in.
    package func hasKMSModule(in program: @autoclosure () -> NginxProgram?) -> Bool {
        !kmsModules.isEmpty || program()?.hasStaticModule == true
    }

    /// The `load_module` paths of the NGINX module.
    package var kmsModules: [String] {
        values(of: "load_module").filter { $0.hasSuffix(NginxProgram.moduleName + ".so") }
    }

    /// The `load_module` paths of the provider.
    package var kmsProviders: [String] {
        values(of: "load_module").filter { $0.hasSuffix("kms_openssl.so") || $0.fileName == "kms.so" }
    }
}
