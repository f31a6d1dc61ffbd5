// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSSupport

/// A line of a crontab or of a systemd unit that starts certbot or acme.sh.
package struct ScheduledJob {
    package enum Client: String {
        case certbot
        case acmeSh = "acme.sh"
    }

    package let client: Client
    package let file: String
    /// The words after the client's name.
    private let words: [String]
    /// The commands that the unit runs before and after it.
    private let companions: [String]

    /// - Parameter root: see `LocalNginx.searchRoot`.
    package static func all(root: String) -> [ScheduledJob] {
        let patterns = [
            "/etc/crontab", "/etc/cron.*/*", "/var/spool/cron/*", "/var/spool/cron/crontabs/*",
            "/etc/systemd/system/*.service", "/etc/systemd/system/*.service.d/*.conf",
        ]
        let files = patterns.flatMap { NginxConfiguration.expand(root + $0) }
        // A script that a job starts can order too.
        let scripts = files.flatMap(commands).flatMap(words).unique.filter(isScript)
        return files.flatMap(all(in:)) + scripts.flatMap(all(in:)).filter(\.orders)
    }

    /// The lines without comments. A backslash continues a line.
    private static func commands(in file: String) -> [String] {
        let text = OtherACMEClient.lines(of: file).filter { !$0.hasPrefix("#") }.joined(separator: "\n")
        return text.replacing("\\\n", with: " ").split(separator: "\n").map(String.init)
    }

    private static func words(of line: String) -> [String] {
        let words = line.trimmingPrefix("ExecStart=").description.shellWords ?? []
        // The argument of `sh -c` is a command.
        return zip([""] + words, words).flatMap { $0 == "-c" ? $1.shellWords ?? [$1] : [$1] }
    }

    private static func isScript(_ path: String) -> Bool {
        guard path.hasPrefix("/"), Client(rawValue: path.fileName) == nil, OtherACMEClient.owner(of: path) != nil else {
            return false
        }
        return (try? GivenFile(path: path, limit: 64 << 10))?.bytes.starts(with: "#!".utf8) == true
    }

    private static func all(in file: String) -> [ScheduledJob] {
        let lines = commands(in: file)
        let companions = lines.filter { $0.hasPrefix("ExecStartPre=") || $0.hasPrefix("ExecStartPost=") }.map {
            String($0.drop { $0 != "=" }.drop(while: "=-+".contains))
        }
        var jobs = lines.compactMap { line -> ScheduledJob? in
            let words = words(of: line)
            // Debian's cron job also names certbot in a test, before it starts it.
            guard let index = words.lastIndex(where: { Client(rawValue: $0.fileName) != nil }),
                let client = Client(rawValue: words[index].fileName)
            else { return nil }
            let job = ScheduledJob(
                client: client, file: file, words: Array(words[(index + 1)...]), companions: companions)
            return job.orders || words.contains(where: ["renew", "--cron"].contains) ? job : nil
        }
        if jobs.isEmpty, file.contains("certbot") {
            jobs.append(ScheduledJob(client: .certbot, file: file, words: [], companions: companions))
        }
        return jobs
    }

    private var domains: Set<String> {
        let lists = values(of: ["-d", "--domain", "--domains"])
        return Set(lists.flatMap { $0.lowercased().split(whereSeparator: ", ;".contains) }.map(String.init))
    }

    /// Whether it orders a certificate that its client does not know, instead of only renewing the known ones.
    package var orders: Bool {
        guard !domains.isEmpty else { return false }
        switch client {
        case .acmeSh: return words.contains("--issue")
        case .certbot: return !words.contains(where: ["renew", "certificates", "install", "--dry-run"].contains)
        }
    }

    /// Whether a shell variable hides for which names it orders.
    package var hasUnknownNames: Bool { domains.contains { $0.contains("$") } }

    /// Whether it would order this client's certificate again, once the client has forgotten that.
    package func orders(for other: OtherACMEClient, among all: [OtherACMEClient]) -> Bool {
        guard orders, client.rawValue == other.name else { return false }
        if let name = values(of: ["--cert-name"]).last { return name + ".conf" == other.file.fileName }
        if domains == other.names { return true }
        return !domains.isDisjoint(with: other.names) && !all.contains { $0.names == domains }
    }

    package func values(of options: [String]) -> [String] {
        words.indices.compactMap { index in
            let parts = words[index].split(separator: "=", maxSplits: 1).map(String.init)
            guard let name = parts.first, options.contains(name) else { return nil }
            return parts.dropFirst().first ?? words.dropFirst(index + 1).first
        }
    }

    /// The hooks among its options, and the commands that run with it.
    package var hooks: [Hook] {
        guard !orders else { return [] }
        let options = values(of: ["--pre-hook", "--deploy-hook", "--renew-hook", "--post-hook"])
        let following = words.drop { $0 != "&&" && !$0.hasSuffix(";") }.dropFirst().joined(separator: " ")
        return (options + companions + [following]).filter { !$0.isEmpty }.map {
            Hook(command: $0, place: "a command in \(file)")
        }
    }
}
