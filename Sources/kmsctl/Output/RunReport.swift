// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSModel
import KMSSupport

/// Reports the result of a timer's command as a log line and as metrics.
struct RunReport: ParsableArguments {
    @Option(
        help: ArgumentHelp("Write Prometheus metrics to this *.prom file, also after a failure.", valueName: "file"))
    var metricsFile: String?

    func validate() throws {
        guard metricsFile?.hasSuffix(".prom") == false else { return }
        throw ValidationError("--metrics-file must end in .prom, because node_exporter reads only such files.")
    }

    /// - Parameter body: does the work, and returns the name of the event.
    func run(
        metrics prefix: String, key: String, asJSON: Bool, expiry: () -> Int64?, _ body: () throws -> String
    ) throws {
        let event: String
        do {
            event = try body()
        } catch {
            do {
                try write(prefix, key, isSuccess: false, expiry())
            } catch let failure as CommandFailure {
                Output.note(failure.message)
            }
            throw error
        }
        let seconds = expiry()
        let date = seconds.map { Timestamp(seconds: $0).rfc3339 }
        try Output.show(["key": key, "event": event, "not_after": date], asJSON: asJSON) {
            Output.printable("\(key): certificate \(event), valid until \(date ?? "an unknown date")")
        }
        try write(prefix, key, isSuccess: true, seconds)
    }

    private func write(_ prefix: String, _ key: String, isSuccess: Bool, _ expiry: Int64?) throws {
        guard let metricsFile else { return }
        let escapes: [Unicode.Scalar: String] = ["\\": "\\\\", "\"": "\\\"", "\n": "\\n"]
        let labels = "{key=\"\(key.unicodeScalars.map { escapes[$0] ?? String($0) }.joined())\"} "
        let old = String(decoding: (try? GivenFile(path: metricsFile).bytes) ?? [], as: UTF8.self).split(
            separator: "\n")
        let gauges: [(name: String, help: String, value: Int64?)] = [
            ("success", "Whether the last run succeeded.", isSuccess ? 1 : 0),
            ("last_run_timestamp_seconds", "When the last run ended.", Timestamp.now.seconds),
            ("certificate_expiry_timestamp_seconds", "When the current certificate expires.", expiry),
        ]
        let text = gauges.compactMap { gauge -> String? in
            let name = "\(prefix)_\(gauge.name)"
            // The last known expiry stays during an outage, so that its alert still fires.
            let last = old.first { $0.hasPrefix(name + labels) }?.split(separator: " ").last.flatMap { Int64($0) }
            return (gauge.value ?? last).map {
                "# HELP \(name) \(gauge.help)\n# TYPE \(name) gauge\n\(name)\(labels)\($0)\n"
            }
        }
        // The directory may be writable for others, so a symbolic link is replaced and not followed.
        try PrivateFile.replace(metricsFile, with: Array(text.joined().utf8), mode: 0o644)
    }
}
