// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSNginx
import KMSSupport

/// What an NGINX without the NGINX module loses, because each signature blocks a worker.
enum BlockingCost {
    static var warning: String {
        "Without the optional NGINX module, each signature blocks a worker, and a deleted key keeps NGINX from starting."
    }

    /// Takes the fastest of three signatures, because other work only slows them.
    /// The sites work already, so a failure is only reported.
    static func notes(forKey name: String, _ session: SharedSession) -> [String] {
        let advice = "  To remove this limit: " + NginxProgram.moduleRemedy
        do {
            let kms = try session.get()
            let key = try kms.key(name)
            let nanoseconds = try (0..<3).map { _ in
                let start = Deadline.now
                try kms.testSignature(with: key)
                return Deadline.now - start
            }
            let milliseconds = max(1, nanoseconds.sorted()[0] / 1_000_000)
            let rate = max(1, 1_000 / milliseconds)
            return [
                "A signature takes \(milliseconds) ms now, so each worker completes at most \(rate) full handshakes a second.",
                advice,
            ]
        } catch {
            return [
                "A worker waits for each signature. Its time was not measured: \(CommandFailure(error).message).",
                advice,
            ]
        }
    }
}
