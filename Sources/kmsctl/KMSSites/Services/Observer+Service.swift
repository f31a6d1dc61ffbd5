// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSFleet
import KMSNginx
import KMSSupport
import OpenSSLCrypto

extension Observer {
    func ask(_ service: Service, _ depth: Depth, into seen: inout Observation) {
        guard depth == .full, let chain = seen.installed else { return }
        seen.probe = service.probe
        seen.served = Served(chain, at: service.probe, service.server.control)
        seen.needsRestart = service.needsRestart
        seen.flaw = Replacement(of: nil, by: chain, rules: host.rules).flaw
        if case .handshakeFailed(_, let failure) = seen.served, !failure.isConnected { seen.served = .stopped }
        if case .other(_, let sent) = seen.served, sent.der == [chain.leaf.der] {
            seen.served = .served
            seen.sendsOnlyLeaf = true
        }
        let isNamed = !serviceUsers.users(of: service.file).isEmpty
        seen.isNamedInConfiguration = isNamed
        do { seen.serviceGap = try ServiceFiles(service: service).gap() } catch {
            seen.defect = seen.defect ?? .unusable(CommandFailure(error))
        }
        guard service.isPending else { return }
        switch seen.served {
        case .served where chain.fingerprint != service.formerCertificate: return
        // Its key file has the same certificate, so the handshake alone proves nothing.
        case .served, .handshakeFailed, .stopped: if !seen.needsRestart, isNamed { return }
        // It has missed a renewal.
        case .other(_, let sent) where sent.names.overlap(chain.names) && !sent.isSelfSigned: return
        default: break
        }
        seen.served = .unknown("it does not use its file yet")
        seen.awaitsSwitch = true
    }

    /// A site that kmsctl does not renew can have got a certificate from its original file, which the KMS lacks.
    func newerChain(of entry: SiteList.Entry?, _ seen: Observation) -> Observation.Original {
        guard let entry, entry.renewal == nil, !entry.needsStoredChain, entry.hasCombinedFile else { return .unchanged }
        let file = host.nginx.file(entry.combinedFile)
        guard let chain = try? chain(in: file),
            [seen.installed, seen.storedChain].allSatisfy({ $0.map(chain.supersedes) ?? true })
        else { return .unchanged }
        return .new(chain, file: file)
    }
}

extension SiteRules {
    /// How a service differs from what its file has.
    func state(of service: Service) -> Difference? {
        let program = service.program
        let lines = "Set the lines that `\(service.command)` prints, and restart \(program)."
        let check = service.isPending ? lines : "See its log. Check the lines that `\(service.command)` prints."
        func difference(_ kind: FindingKind, _ cause: String, _ remedy: String) -> Difference {
            (kind, CommandFailure(kind.level == .failure ? .unreachable : .input, cause, remedy: remedy))
        }
        switch seen.served {
        case _ where seen.awaitsSwitch:
            return difference(.servicePending, "\(program) does not use the key in the KMS yet", lines)
        case .stopped:
            return difference(
                .serviceStopped, "\(program) accepts no connection at \(service.probe.address.text)",
                service.isPending
                    ? lines : "Start it, or see its log. If it is gone, run `kmsctl service remove \(program)`.")
        case .other: return difference(.notServed, seen.served.cause ?? "", check)
        case .handshakeFailed: return difference(.handshakeFails, seen.served.cause ?? "", check)
        default: break
        }
        guard seen.sendsOnlyLeaf else { return handshake() }
        return difference(
            .invalid, "\(program) sends the certificate without its intermediates",
            "Give it \(service.certificatePath) as its chain too.")
    }

    /// Why the program's next start would fail, or would change it.
    func nextStart(of service: Service) -> Difference? {
        let program = service.program
        func difference(_ kind: FindingKind, _ cause: String, _ remedy: String) -> Difference {
            (kind, CommandFailure(.input, cause, remedy: remedy))
        }
        if let path = seen.serviceGap {
            return difference(.fileMissing, "\(path) is missing, or \(program) cannot read it", syncRemedy)
        }
        if service.wasNamed == true, seen.isNamedInConfiguration == false {
            return difference(
                .reverted, "no file under /etc names \(service.certificatePath) any more",
                "Set the lines that `\(service.command)` prints, or run `kmsctl service remove \(program)`.")
        }
        guard seen.needsRestart, !service.isPending else { return nil }
        let restart = service.unit.map { "`systemctl restart \($0.shellWord)`" } ?? "a restart"
        return difference(.settingsNotLoaded, "\(program) runs with earlier KMS settings", "It needs \(restart).")
    }
}
