// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSServing
import KMSSupport

/// A program has no test, and shows a reload only in its handshakes.
struct ProgramTarget: DeploymentTarget {
    let server: ProgramServer
    let control: any ServerControl

    /// One reload serves all of a program's sites, so the file selects the service.
    func check(_ chain: CertificateChain, in file: String) -> any ServedCheck {
        let service = server.services.first { Path.target(of: $0.file) == Path.target(of: file) } ?? server.services[0]
        return Check(chain: chain, file: file, server: server, service: service)
    }

    private struct Check: ServedCheck {
        let chain: CertificateChain
        let file: String
        let server: ProgramServer
        let service: Service
        private var control: any ProgramControl { server.control(of: service) }
        var configured: [Predecessor] { [] }
        var endangered: [Predecessor] { [] }
        var probes: [TLSProbe] { service.isClient ? [] : handshakes().filter(\.hasChain).map(\.probe) }

        func now() -> Served { service.isClient ? control.signs(for: service) : Self.result(of: handshakes()) }

        func failure(_ finding: Served) -> CommandFailure? { failure(finding, of: file, log: nil) }

        func after(_ reload: Reload) -> Served {
            guard !service.isClient else { return now() }
            let checks = settled(by: reload.deadline)
            guard server.restartUnits(of: service, behind: checks) else { return Self.result(of: checks) }
            return Self.result(of: settled(by: graceTime))
        }

        private var graceTime: Deadline { Deadline(milliseconds: min(control.startSeconds, 10) * 1_000) }

        private static func result(of checks: [ListenerCheck]) -> Served {
            guard !checks.isEmpty else { return .unknown("none of its listeners is running") }
            return checks.first { !$0.hasChain }?.served ?? .served
        }

        private func handshakes() -> [ListenerCheck] {
            (server.run.listeners[service.stem] ?? service.listeners).map { ListenerCheck($0, for: chain, control) }
                .filter { !$0.isOtherDefault(than: chain, of: service) }
        }

        /// Waits for the chain at each listener. The time does not count while the program starts.
        private func settled(by deadline: Deadline) -> [ListenerCheck] {
            let start = Deadline(milliseconds: control.startSeconds * 1_000)
            var deadline = deadline
            while true {
                let checks = handshakes()
                if checks.allSatisfy(\.hasChain) { return checks }
                if checks.contains(where: \.isStopped), !start.isOver, service.unit.map(Systemd.hasEnded) != true {
                    deadline = graceTime
                }
                guard !deadline.isOver else { return checks }
                server.programs.turns.waiting { Gate.pause(milliseconds: 300) }
            }
        }
    }
}
