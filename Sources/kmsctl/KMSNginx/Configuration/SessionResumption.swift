// SPDX-License-Identifier: Apache-2.0
/// Whether clients can resume their TLS sessions, which needs no signature.
package enum SessionResumption {
    package static var consequence: String {
        "each connection needs a signature from the KMS, and fails during an outage"
    }

    package static var remedy: String {
        "Set `ssl_session_cache shared:tls:10m;`, or turn session tickets on."
    }

    /// NGINX has tickets by default, but no cache. A `builtin` cache belongs to one worker.
    package static func isOff(in block: NginxConfiguration.Block, of nginx: NginxConfiguration) -> Bool {
        func arguments(_ name: String) -> [String] {
            nginx.directives(name, in: block).flatMap { $0.words.dropFirst().map { $0.lowercased() } }
        }
        let options: [Substring] = arguments("ssl_conf_command").flatMap { $0.split(separator: ",") }
        let hasTickets: Bool = arguments("ssl_session_tickets").last != "off" && !options.contains("-sessionticket")
        let hasOneWorker: Bool = nginx.values(of: "worker_processes").allSatisfy { $0 == "1" }
        let hasCache: Bool = arguments("ssl_session_cache").contains {
            $0.hasPrefix("shared:") || ($0.hasPrefix("builtin") && hasOneWorker)
        }
        return !hasTickets && !hasCache
    }
}
