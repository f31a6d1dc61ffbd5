// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSSupport
import OpenSSLCrypto

/// The program that loads a deployed file, with its configuration as it was last read.
package protocol DeploymentTarget {
    var control: any ServerControl { get }
    /// What the operator does about a failed test.
    var testRemedy: String { get }
    func reread() throws -> Self
    /// Whether a reload for this file must replace the program's workers.
    func replacesWorkers(for file: String) -> Bool
    func check(_ chain: CertificateChain, in file: String) -> any ServedCheck
    /// What a new certificate in this file breaks, without being a reason to refuse it.
    func warnings(about file: String) -> [String]
}

extension DeploymentTarget {
    package var testRemedy: String { "Fix the error above." }
    package func reread() throws -> Self { self }
    package func replacesWorkers(for file: String) -> Bool { false }
    package func warnings(about file: String) -> [String] { [] }
}

/// Finds out whether clients get the chain in a file.
package protocol ServedCheck {
    /// A chain that clients get, and the names for which they get it.
    typealias Predecessor = (chain: CertificateChain, names: [AlternativeName])

    var chain: CertificateChain { get }
    /// What the server's configuration has for the chain's names.
    var configured: [Predecessor] { get }
    /// What a reload would replace for clients of a name that the chain lacks.
    var endangered: [Predecessor] { get }
    /// The handshakes that `now` makes.
    var probes: [TLSProbe] { get }
    func now() -> Served
    /// Waits until the chain is served.
    func after(_ reload: Reload) -> Served
    /// Returns nil unless the finding shows that the chain is not served.
    func failure(_ finding: Served) -> CommandFailure?
}

extension ServedCheck {
    /// The failure of a client with TLS 1.2, whose ciphers each fit only one family of keys.
    func failureWithTLS12(_ control: any ServerControl) -> Served? {
        for var probe in probes {
            probe.isLimitedToTLS12 = true
            var finding = Served(chain, at: probe, control)
            if case .other = finding {
                // An old worker has answered.
                Gate.pause(milliseconds: 1_000)
                finding = Served(chain, at: probe, control)
            }
            if case .handshakeFailed(_, let failure) = finding, !failure.lacksVersion, !failure.isUnresponsive {
                return finding
            }
        }
        return nil
    }

    /// Repeats the check while the old chain is served or the handshake fails, until the reload's deadline.
    package func result(by reload: Reload, maxAttempts: Int = .max) -> Served {
        for _ in 1..<maxAttempts {
            let finding = now()
            switch finding {
            case .other, .handshakeFailed: if reload.deadline.isOver { return finding }
            default: return finding
            }
            Gate.pause(milliseconds: 300)
        }
        return now()
    }

    /// - Parameter log: where the server's error log is, if that is known.
    package func failure(_ finding: Served, of file: String, log: String?) -> CommandFailure? {
        guard let cause = finding.cause else { return nil }
        var remedy = "See the server's error log" + (log.map { " (\($0))" } ?? "")
        switch finding {
        case .stopped: remedy = "Start it"
        case .other: remedy += " for a rejected reload or a conflicting server name"
        case .handshakeFailed: remedy += ", and run `kmsctl doctor`, which tests the permission to sign"
        default: break
        }
        return CommandFailure(
            .unreachable, "\(file) is not served: \(cause)", remedy: remedy + ". The next run tries again.")
    }
}
