// SPDX-License-Identifier: Apache-2.0
import CommandSupport

/// Something that another ACME client runs with a renewal. It may copy the certificate, or open a firewall.
package struct Hook {
    /// Where it is configured, and which programs it starts. Their arguments can be secrets, and are left out.
    package let description: String
    /// Whether it only tests, reloads, stops or starts NGINX. Any command that kmsctl does not understand does more.
    package let onlyControlsNginx: Bool

    package init(command: String, place: String) {
        let commands = Self.commands(in: command)
        let programs = commands.compactMap { $0.first { !$0.contains("=") } }.unique
        description = programs.isEmpty ? place : "\(place) (\(Output.firstFew(programs)))"
        onlyControlsNginx = commands.allSatisfy { words in
            Self.controlsNginx(words) || (words.count == 1 && Self.controlsNginx(script: words[0]))
        }
    }

    init(script path: String) {
        description = path
        onlyControlsNginx = Self.controlsNginx(script: path)
    }

    /// One of acme.sh's own scripts.
    init(plugin: String, place: String) {
        description = "\(place) (\(plugin.split(separator: ",").joined(separator: ", ")))"
        onlyControlsNginx = false
    }

    private static func controlsNginx(script path: String) -> Bool {
        let lines = path.hasPrefix("/") ? OtherACMEClient.lines(of: path) : []
        guard let first = lines.first, first.hasPrefix("#!"),
            first.split(whereSeparator: " /".contains).contains(where: { $0 == "sh" || $0 == "bash" || $0 == "dash" })
        else { return false }
        return lines.filter { !$0.hasPrefix("#") }.flatMap(commands).allSatisfy(controlsNginx)
    }

    /// The words of each simple command, without the redirections that discard its output.
    private static func commands(in text: String) -> [[String]] {
        var text = text.replacing("> ", with: ">")
        for redirection in ["2>&1", "&>/dev/null", "2>/dev/null", "1>/dev/null", ">/dev/null"] {
            text = text.replacing(redirection, with: " ")
        }
        let commands = text.split { ";&|".contains($0) || $0.isNewline }.map(String.init)
        return commands.map { $0.shellWords ?? ["…"] }.filter { !$0.isEmpty }
    }

    private static func controlsNginx(_ command: [String]) -> Bool {
        let isMessage = ["echo", "printf", "logger"].contains(command.first?.fileName)
        if isMessage { return !command.joined().contains(where: "`<>(".contains) }
        guard !command.joined().contains(where: "$`<>()".contains) else { return false }
        let words = command.drop { $0.fileName == "sudo" }
        let arguments = words.dropFirst().filter { !$0.hasPrefix("-") }
        switch words.first?.fileName {
        case "true", ":", "exit", "set", "sleep", "nginx": return true
        case "systemctl": return arguments.count == 2 && ["nginx", "nginx.service"].contains(arguments[1])
        case "service", "invoke-rc.d", "rc-service": return arguments.count == 2 && arguments[0] == "nginx"
        default: return false
        }
    }
}
