// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSSupport

/// Something that another ACME client runs with a renewal. It may copy the certificate, or open a firewall.
package struct Hook {
    /// Where it is configured, and which programs it starts. Their arguments can be secrets, and are left out.
    package let description: String
    /// The units that it tests, reloads, stops or starts. It is nil if the hook has any command that kmsctl does not understand.
    package let controlledUnits: Set<String>?

    package init(command: String, place: String) {
        let commands = Self.commands(in: command)
        let programs = commands.compactMap { $0.first { !$0.contains("=") } }.unique
        description = programs.isEmpty ? place : "\(place) (\(Output.firstFew(programs)))"
        controlledUnits = Self.union(
            commands.map { Self.units(of: $0) ?? ($0.count == 1 ? Self.units(ofScript: $0[0]) : nil) })
    }

    init(script path: String) {
        description = path
        controlledUnits = Self.units(ofScript: path)
    }

    /// One of acme.sh's own scripts.
    init(plugin: String, place: String) {
        description = "\(place) (\(plugin.split(separator: ",").joined(separator: ", ")))"
        controlledUnits = nil
    }

    package func onlyControls(_ units: Set<String>) -> Bool { controlledUnits?.isSubset(of: units) == true }

    private static func union(_ parts: [Set<String>?]) -> Set<String>? {
        parts.contains(nil) ? nil : Set(parts.compactMap(\.self).joined())
    }

    private static func units(ofScript path: String) -> Set<String>? {
        let lines = path.hasPrefix("/") ? OtherACMEClient.lines(of: path) : []
        guard let first = lines.first, first.hasPrefix("#!"),
            first.split(whereSeparator: " /".contains).contains(where: { $0 == "sh" || $0 == "bash" || $0 == "dash" })
        else { return nil }
        return union(lines.filter { !$0.hasPrefix("#") }.flatMap(commands).map(units(of:)))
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

    private static func units(of command: [String]) -> Set<String>? {
        let isMessage = ["echo", "printf", "logger"].contains(command.first?.fileName)
        if isMessage { return command.joined().contains(where: "`<>(".contains) ? nil : [] }
        guard !command.joined().contains(where: "$`<>()".contains) else { return nil }
        let words = command.drop { $0.fileName == "sudo" }
        let arguments = words.dropFirst().filter { !$0.hasPrefix("-") }
        switch words.first?.fileName {
        case "true", ":", "exit", "set", "sleep": return []
        case "nginx": return ["nginx"]
        case let name? where ["postfix", "dovecot"].contains(name) && arguments == ["reload"]: return [name]
        case "systemctl" where arguments.count > 1:
            return Set(arguments.dropFirst().map { $0.replacing(".service", with: "") })
        case "service", "invoke-rc.d", "rc-service": return arguments.count == 2 ? [arguments[0]] : nil
        default: return nil
        }
    }
}
