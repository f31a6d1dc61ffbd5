// SPDX-License-Identifier: Apache-2.0
import KMSFleet
import KMSNginx

/// What clients get while kmsctl cannot read this machine's sites. The last sync has recorded how to reach them.
enum LastKnownSites {
    static func findings(pidFile: String) -> [Finding] {
        guard NginxProcess(pidFile: pidFile) != nil else {
            return [Finding(.nginxStopped, "NGINX is not running", remedy: "Fix the other failure, and start it.")]
        }
        var found: [Finding] = []
        for target in SyncState(pidFile: pidFile).targets {
            do {
                _ = try target.certificates(like: nil)
            } catch {
                let detail = "the handshake failed: \(error.reason)"
                found.append(Finding(.handshakeFails, of: target.serverName ?? target.text, detail))
                if error.isUnresponsive { break }
            }
        }
        return found
    }
}
