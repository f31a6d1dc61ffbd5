// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSChains
import KMSModel
import KMSSupport

/// Reports the result of a timer's command as a log line and as metrics.
struct RunReport: ParsableArguments {
    @Option(
        help: ArgumentHelp("Write Prometheus metrics to this *.prom file, also after a failure.", valueName: "file"))
    var metricsFile: String?

    struct Event {
        let name: String
        /// Whether the agent has seen the server use a new file.
        var isServed: Bool?
    }

    private struct Line: Encodable {
        let key: String
        let event: String
        let not_after: String?
        let served: Bool?
    }

    func validate() throws {
        guard metricsFile?.hasSuffix(".prom") == false else { return }
        throw ValidationError("--metrics-file must end in .prom, because node_exporter reads only such files.")
    }

    func run(
        metrics prefix: String, key: String, asJSON: Bool, chain: () -> CertificateChain?, _ body: () throws -> Event
    ) throws {
        let event: Event
        do {
            event = try body()
        } catch {
            do {
                try write(prefix, key, isSuccess: false, chain()?.validity)
            } catch let failure as CommandFailure {
                Output.note(failure.message)
            }
            throw error
        }
        let validity = chain()?.validity
        let date = validity.map { Timestamp(seconds: $0.upperBound).rfc3339 }
        try Output.show(Line(key: key, event: event.name, not_after: date, served: event.isServed), asJSON: asJSON) {
            let result =
                event.isServed == false ? "installed" : "\(event.name), valid until \(date ?? "an unknown date")"
            return Output.printable("\(key): certificate \(result)")
        }
        try write(prefix, key, isSuccess: true, validity)
    }

    private func write(_ prefix: String, _ key: String, isSuccess: Bool, _ validity: ClosedRange<Int64>?) throws {
        guard let metricsFile else { return }
        let escapes: [Unicode.Scalar: String] = ["\\": "\\\\", "\"": "\\\"", "\n": "\\n"]
        let labels = "{key=\"\(key.unicodeScalars.map { escapes[$0] ?? String($0) }.joined())\"} "
        let old = String(decoding: (try? GivenFile(path: metricsFile).bytes) ?? [], as: UTF8.self).split(
            separator: "\n")
        let gauges: [(name: String, help: String, value: Int64?)] = [
            ("success", "Whether the last run succeeded.", isSuccess ? 1 : 0),
            ("last_run_timestamp_seconds", "When the last run ended.", Timestamp.now.seconds),
            ("certificate_expiry_timestamp_seconds", "When the current certificate expires.", validity?.upperBound),
            ("certificate_start_timestamp_seconds", "When the current certificate became valid.", validity?.lowerBound),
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
