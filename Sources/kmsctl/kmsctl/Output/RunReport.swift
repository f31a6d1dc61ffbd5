// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSChains
import KMSModel
import KMSServing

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
        try RunMetrics.write([RunMetrics(prefix, key: key, isSuccess: isSuccess, validity: validity)], to: metricsFile)
    }
}
