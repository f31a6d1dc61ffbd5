// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSServing
import KMSSupport

/// A program has no test, and shows a reload only in its handshakes.
struct ProgramTarget: DeploymentTarget {
    let server: ProgramServer
    let service: Service?
    let programControl: any ProgramControl
    /// Those at which a new chain must arrive.
    let listeners: [ServiceListener]

    var control: any ServerControl { programControl }

    func check(_ chain: CertificateChain, in file: String) -> any ServedCheck {
        Check(chain: chain, file: file, target: self)
    }

    private struct Check: ServedCheck {
        let chain: CertificateChain
        let file: String
        let target: ProgramTarget
        var configured: [Predecessor] { [] }
        var endangered: [Predecessor] { [] }

        func now() -> Served { Self.result(of: handshakes()) }

        func failure(_ finding: Served) -> CommandFailure? { failure(finding, of: file, log: nil) }

        func after(_ reload: Reload) -> Served {
            let checks = settled(by: reload.deadline)
            guard let service = target.service, target.server.restartUnits(of: service, behind: checks) else {
                return Self.result(of: checks)
            }
            return Self.result(of: settled(by: graceTime))
        }

        private var graceTime: Deadline { Deadline(milliseconds: min(target.programControl.startSeconds, 10) * 1_000) }

        private static func result(of checks: [ListenerCheck]) -> Served {
            guard !checks.isEmpty else { return .unknown("none of its listeners is running") }
            return checks.first { !$0.hasChain }?.served ?? .served
        }

        private func handshakes() -> [ListenerCheck] {
            target.listeners.map { ListenerCheck($0, for: chain, target.programControl) }
                .filter { check in target.service.map { check.isOtherDefault(than: chain, of: $0) } != true }
        }

        /// Waits for the chain at each listener. The time does not count while the program starts.
        private func settled(by deadline: Deadline) -> [ListenerCheck] {
            let start = Deadline(milliseconds: target.programControl.startSeconds * 1_000)
            var deadline = deadline
            while true {
                let checks = handshakes()
                if checks.allSatisfy(\.hasChain) { return checks }
                if checks.contains(where: \.isStopped), !start.isOver, target.service?.unit.map(Systemd.hasEnded) != true {
                    deadline = graceTime
                }
                guard !deadline.isOver else { return checks }
                target.server.programs.turns.waiting { Gate.pause(milliseconds: 300) }
            }
        }
    }
}
