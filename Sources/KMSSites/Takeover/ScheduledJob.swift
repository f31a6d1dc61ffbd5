// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSNginx

/// A line of a crontab or of a systemd unit that starts certbot or acme.sh.
struct ScheduledJob {
    enum Client: String {
        case certbot
        case acmeSh = "acme.sh"
    }

    let client: Client
    private let file: String
    /// The words after the client's name.
    private let words: [String]
    /// The commands that the unit runs before and after it.
    private let companions: [String]

    static func all() -> [ScheduledJob] {
        let patterns = [
            "/etc/crontab", "/etc/cron.*/*", "/var/spool/cron/*", "/var/spool/cron/crontabs/*",
            "/etc/systemd/system/*.service", "/etc/systemd/system/*.service.d/*.conf",
        ]
        return patterns.flatMap(NginxConfiguration.expand).flatMap(all(in:))
    }

    private static func all(in file: String) -> [ScheduledJob] {
        let lines = OtherACMEClient.lines(of: file).filter { !$0.hasPrefix("#") }
        let companions = lines.filter { $0.hasPrefix("ExecStartPre=") || $0.hasPrefix("ExecStartPost=") }.map {
            String($0.drop { $0 != "=" }.drop(while: "=-+".contains))
        }
        var jobs = lines.compactMap { line -> ScheduledJob? in
            let words = line.trimmingPrefix("ExecStart=").description.shellWords ?? []
            // Debian's cron job also names certbot in a test, before it starts it.
            guard words.contains(where: ["renew", "--cron"].contains),
                let index = words.lastIndex(where: { Client(rawValue: $0.fileName) != nil }),
                let client = Client(rawValue: words[index].fileName)
            else { return nil }
            return ScheduledJob(client: client, file: file, words: Array(words[(index + 1)...]), companions: companions)
        }
        if jobs.isEmpty, file.contains("certbot") {
            jobs.append(ScheduledJob(client: .certbot, file: file, words: [], companions: companions))
        }
        return jobs
    }

    func values(of options: [String]) -> [String] {
        words.indices.compactMap { index in
            let parts = words[index].split(separator: "=", maxSplits: 1).map(String.init)
            guard let name = parts.first, options.contains(name) else { return nil }
            return parts.dropFirst().first ?? words.dropFirst(index + 1).first
        }
    }

    /// The hooks among its options, and the commands that run with it.
    var hooks: [Hook] {
        let options = values(of: ["--pre-hook", "--deploy-hook", "--renew-hook", "--post-hook"])
        let following = words.drop { $0 != "&&" && !$0.hasSuffix(";") }.dropFirst().joined(separator: " ")
        return (options + companions + [following]).filter { !$0.isEmpty }.map {
            Hook(command: $0, place: "a command in \(file)")
        }
    }
}
