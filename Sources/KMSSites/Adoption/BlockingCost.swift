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

    /// Measures three signatures. The sites work already, so a failure is only reported.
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
            let median = max(1, nanoseconds.sorted()[1] / 1_000_000)
            let rate = max(1, 1_000 / median)
            return [
                "A signature takes \(median) ms, so each worker completes at most \(rate) full handshakes a second.",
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
