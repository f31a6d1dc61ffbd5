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
    private static let installed: NginxProgram? = NginxProgram(
        searching: (Environment.value("PATH") ?? "") + ":/usr/local/sbin:/usr/sbin:/usr/local/nginx/sbin")

    package let path: String
    package let hasStaticModule: Bool
    package let supportsEngines: Bool
    /// The words of `nginx -V`.
    private let build: [String]

    /// Returns nil if no `nginx` in PATH or in the usual directories can be run.
    package init?() {
        guard let installed = Self.installed else { return nil }
        self = installed
    }

    private init?(searching folders: String) {
        let programs = Subprocess.programs(named: "nginx", in: folders)
        guard let path = programs.first,
            let result = try? Subprocess.capture(environment: .basic, { _ in [path, "-V"] }),
            result.failure == nil
        else { return nil }
        self.path = path
        build = result.output.shellWords ?? result.output.split(whereSeparator: \.isWhitespace).map(String.init)
        // `nginx -V` shows neither fact, so the binary's symbol names decide. A wrapper script can precede it in PATH.
        let binary = programs.lazy.compactMap { try? GivenFile(path: $0, limit: 256 << 20).bytes }
            .first { $0.starts(with: "\u{7F}ELF".utf8) }
        hasStaticModule = binary.map { Self.hasString(startingWith: Self.moduleName + "\0", in: $0) } ?? false
        supportsEngines = binary.map { Self.hasString(startingWith: "ENGINE_by_id", in: $0) } ?? true
    }

    /// Splitting the binary into its strings would take a sixth of the CPU time of `kmsctl status`.
    private static func hasString(startingWith text: String, in binary: [UInt8]) -> Bool {
        let first = text.utf8.first
        return binary.indices.dropFirst().contains {
            binary[$0] == first && binary[$0 - 1] == 0 && binary[$0...].starts(with: text.utf8)
        }
    }

    /// The configuration file that it reads without `-c`.
    package var configurationPath: String { Self.path(option("--conf-path") ?? "conf/nginx.conf", in: prefix) }

    /// Where its dynamic modules belong.
    package var moduleDirectory: String { Self.path(option("--modules-path") ?? "modules", in: prefix) }

    /// The absolute path of the NGINX module's file, if that is in a usual place.
    package var installedModule: String? {
        // The manual's build from source writes to the first directory, and the package installs to the second.
        let ours = ["/usr/local/lib/nginx/" + (versionText ?? ""), "/usr/lib/nginx/modules"]
        let folders = [moduleDirectory, Self.path("modules", in: prefix)] + ours
        return folders.map { Self.path(Self.moduleName + ".so", in: $0) }.first { access($0, R_OK) == 0 }
    }

    var prefix: String { option("--prefix") ?? Self.defaultPrefix }

    /// The PID file without a `pid` directive. It can be relative to the prefix.
    var pidPath: String { option("--pid-path") ?? "logs/nginx.pid" }

    /// An absolute path. An empty folder is the working directory.
    static func path(_ path: String, in folder: String) -> String {
        guard !path.hasPrefix("/") else { return path }
        return Target.absolute(folder.isEmpty || folder.hasSuffix("/") ? folder + path : "\(folder)/\(path)")
    }

    private func option(_ name: String) -> String? {
        build.last { $0.hasPrefix(name + "=") }.map { String($0.dropFirst(name.count + 1)) }
    }

    /// Whether a reload reuses the keys of unchanged files by default.
    package var inheritsKeys: Bool { version?.lexicographicallyPrecedes([1, 27, 4]) == false }

    /// The version, or nil for a fork with its own numbering.
    private var versionText: String? {
        build.first { $0.hasPrefix("nginx/") || $0.hasPrefix("openresty/") }?.fileName
    }

    private var version: [Int]? { versionText?.split(separator: ".").compactMap { Int($0) } }

    /// Runs `nginx -t` on a temporary configuration that loads these keys as `site` does.
    ///
    /// A test of `site` itself would bind its ports, and create its logs, PID file and cache directories.
    ///
    /// - Parameter module: the NGINX module's file, if `site` is about to load it.
    package func test(
        _ pairs: [(key: String, certificate: String)], of site: NginxConfiguration, loading module: String? = nil
    ) -> KeyTest {
        guard build.contains("--with-http_ssl_module"), !build.contains("--without-http") else {
            return .notRun(reason: "\(path) has no HTTPS support")
        }
        return test { configuration(pairs, site, module: module, in: $0) }
    }

    /// Whether its OpenSSL finds an engine. That need not be the system's OpenSSL.
    package func loads(engine: String) -> Bool {
        let result = test { "ssl_engine \(engine); pid \($0)/pid; error_log stderr; events {}" }
        if case .passed = result { return true }
        return false
    }

    /// - Parameter text: returns a configuration that writes only to the given directory.
    private func test(_ text: (String) -> String) -> KeyTest {
        let log = version?.lexicographicallyPrecedes([1, 19, 5]) == true ? [] : ["-e", "stderr"]
        var file = ""
        do {
            let (output, failure) = try Subprocess.capture(environment: .module) { folder in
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
        _ pairs: [(key: String, certificate: String)], _ site: NginxConfiguration, module: String?, in folder: String
    ) -> String {
        func line(_ name: String, _ arguments: some Sequence<String>) -> String {
            name + arguments.map { " " + NginxDirective.quoted($0) }.joined() + ";"
        }
        func absolute(_ value: String) -> String {
            guard KeySource(withoutFile: value) == nil else { return value }
            let path = site.resolve(value)
            return path.hasPrefix("/") ? path : "\(Path.resolved(".") ?? ".")/\(path)"
        }
        let modules = module.map { [$0] } ?? site.kmsModules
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
    /// The `load_module` paths of the NGINX module.
    package var kmsModules: [String] {
        values(of: "load_module").filter { $0.hasSuffix(NginxProgram.moduleName + ".so") }
    }
}
