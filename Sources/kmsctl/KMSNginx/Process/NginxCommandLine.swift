// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSSupport

/// The paths in a command line that runs or controls NGINX.
package struct NginxCommandLine {
    private let words: [String]

    /// The command with which systemd starts NGINX.
    package static let service: NginxCommandLine? = {
        let units = ["/usr/lib", "/lib", "/usr/local/lib", "/run", "/etc"].map { $0 + "/systemd/system/nginx.service" }
        let files =
            units.filter(GivenFile.exists).suffix(1) + units.flatMap { NginxConfiguration.expand($0 + ".d/*.conf") }
        let lines = files.flatMap { file in
            String(decoding: (try? GivenFile(path: file).bytes) ?? [], as: UTF8.self)
                .replacing("\\\n", with: " ").split(whereSeparator: \.isNewline)
        }
        let setting = "ExecStart="
        return lines.last { $0.hasPrefix(setting) }.flatMap { NginxCommandLine(String($0.dropFirst(setting.count))) }
    }()

    /// Returns nil if the command does not name NGINX.
    init?(_ command: String) {
        words = Array(Self.words(command).drop { !Self.namesNginx($0) })
        if words.isEmpty { return nil }
    }

    package var prefix: String? { value(of: "-p") }

    package var configuration: String? {
        (value(of: "-c") ?? value(of: "-tc")).map { $0.hasPrefix("/") ? $0 : "\(prefix ?? ".")/\($0)" }
    }

    /// The argument of `pid` among the directives of `-g`.
    package var pidFile: String? {
        let directives = words.map { $0.split(whereSeparator: \.isWhitespace) }
        return directives.first { $0.count == 2 && $0[0] == "pid" }.map { String($0[1]) }
    }

    /// The options that give another command the same paths, each after a space.
    var pathOptions: String {
        let options = [prefix.map { " -p " + $0.shellWord }, pidFile.map { " -g " + "pid \($0);".shellWord }]
        return options.compactMap(\.self).joined()
    }

    private func value(of option: String) -> String? { words.drop { $0 != option }.dropFirst().first }

    private static func words(_ command: String) -> [String] {
        (command.shellWords ?? []).flatMap { $0.split(separator: ";").map(String.init) }
    }

    private static func namesNginx(_ command: String) -> Bool {
        words(command).contains { ["nginx", "nginx.service"].contains($0.split(separator: "/").last) }
    }
}

extension NginxConfiguration {
    /// The operator's command or systemd's, if it gives this configuration other paths than NGINX was built with.
    var startCommand: NginxCommandLine? {
        if let command, !command.pathOptions.isEmpty { return command }
        guard let service = NginxCommandLine.service, !service.pathOptions.isEmpty else { return nil }
        let started = service.configuration ?? NginxProgram()?.configurationPath
        return started?.realPath == paths.first?.realPath ? service : nil
    }

    /// The path as NGINX resolves that of a module or of the PID file.
    package func resolveInPrefix(_ path: String) -> String {
        guard !path.hasPrefix("/") else { return path }
        return NginxProgram.path(path, in: startCommand?.prefix ?? NginxProgram()?.prefix ?? NginxProgram.defaultPrefix)
    }

    /// The NGINX module keeps its state beside this file.
    package var pidFile: String {
        let named = mainArguments(of: "pid").first?.first ?? startCommand?.pidFile
        return resolveInPrefix(named ?? NginxProgram()?.pidPath ?? "/run/nginx.pid")
    }
}
