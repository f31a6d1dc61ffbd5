// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import Glibc
import KMSSupport

/// The installed NGINX: how it was built, and whether it can load keys.
package struct NginxProgram {
    package enum KeyTest {
        case passed
        /// The end of NGINX's output.
        case failed(String)
        case notRun(reason: String)
    }

    package static var moduleName: String { "ngx_kms_pause_module" }

    package let path: String
    package let hasStaticModule: Bool
    package let supportsEngines: Bool
    /// The words of `nginx -V`.
    private let build: [Substring]

    /// Returns nil if no `nginx` in PATH or in the usual directories can be run.
    package init?() {
        let folders = (Environment.value("PATH") ?? "") + ":/usr/local/sbin:/usr/sbin:/usr/local/nginx/sbin"
        let candidates: [String] = folders.split(separator: ":").map { "\($0)/nginx" }
        let programs = candidates.filter { access($0, X_OK) == 0 }
        guard let path = programs.first,
            let result = try? Subprocess.capture(environment: .basic, { _ in [path, "-V"] }),
            result.failure == nil
        else { return nil }
        self.path = path
        build = result.output.split(whereSeparator: \.isWhitespace)
        // `nginx -V` shows neither fact, so the binary's symbol names decide. A wrapper script can precede it in PATH.
        let binary = programs.lazy.compactMap { try? GivenFile(path: $0, limit: 256 << 20).bytes }
            .first { $0.starts(with: "\u{7F}ELF".utf8) }
        let strings: [ArraySlice<UInt8>]? = binary?.split { $0 == 0 }
        hasStaticModule = strings?.contains { $0.elementsEqual(Self.moduleName.utf8) } ?? false
        supportsEngines = strings?.contains { $0.starts(with: "ENGINE_by_id".utf8) } ?? true
    }

    /// The configuration file that it reads without `-c`.
    package var configurationPath: String {
        func option(_ name: String) -> Substring? { build.last { $0.hasPrefix(name) }?.dropFirst(name.count) }
        let path = option("--conf-path=") ?? "conf/nginx.conf"
        return path.hasPrefix("/") ? String(path) : "\(option("--prefix=") ?? "/usr/local/nginx")/\(path)"
    }

    /// Whether a reload reuses the keys of unchanged files by default.
    package var inheritsKeys: Bool { version?.lexicographicallyPrecedes([1, 27, 4]) == false }

    /// The version, or nil for a fork with its own numbering.
    private var version: [Int]? {
        build.first { $0.hasPrefix("nginx/") || $0.hasPrefix("openresty/") }?
            .split { "/.".contains($0) }.compactMap { Int($0) }
    }

    /// Runs `nginx -t` on a temporary configuration that loads these keys as `site` does.
    ///
    /// A test of `site` itself would bind its ports, and create its logs, PID file and cache directories.
    package func test(_ pairs: [(key: String, certificate: String)], of site: NginxConfiguration) -> KeyTest {
        guard build.contains("--with-http_ssl_module"), !build.contains("--without-http") else {
            return .notRun(reason: "\(path) has no HTTPS support")
        }
        let log = version?.lexicographicallyPrecedes([1, 19, 5]) == true ? [] : ["-e", "stderr"]
        var file = ""
        do {
            let (output, failure) = try Subprocess.capture(environment: .module) { folder in
                file = folder + "/nginx.conf"
                try PrivateFile.write(Array(configuration(pairs, site, in: folder).utf8), to: file)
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
        _ pairs: [(key: String, certificate: String)], _ site: NginxConfiguration, in folder: String
    ) -> String {
        func line(_ name: String, _ arguments: some Sequence<String>) -> String {
            name + arguments.map { " " + NginxDirective.quoted($0) }.joined() + ";"
        }
        func absolute(_ value: String) -> String {
            let path = site.resolve(value)
            return path.hasPrefix("/") ? path : "\(Path.resolved(".") ?? ".")/\(path)"
        }
        var lines = site.kmsModules.map { line("load_module", [$0]) }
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
