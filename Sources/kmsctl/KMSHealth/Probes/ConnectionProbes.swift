// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto

extension MachineFacts {
    package mutating func addLogin(_ report: LoginReport?, at endpoint: String) {
        guard let report else { return }
        if let end = report.expiry {
            let owner = EndDate.Owner.credential(endpoint: endpoint, remedy: report.warning?.remedy)
            endDates.append(EndDate(of: owner, start: report.lifetime.map { end - $0 }, end: end))
        } else if let (detail, remedy) = report.warning {
            loginLimits.append(CommandFailure(.input, detail, remedy: remedy))
        }
    }

    /// Finds when the certificates of a connection expire. That costs one TLS handshake.
    package mutating func probeTLS(at endpoint: String, of slot: Configuration.Slot) {
        guard endpoint.hasPrefix("https:") else { return }
        var node = slot
        node.endpoints = [endpoint]
        if let renewed = RenewedCA(for: node) { outdatedCAs.append((endpoint, renewed.oldExpiry.seconds)) }
        do {
            try addCertificates(of: node, at: endpoint)
        } catch let error as TransportError {
            // The probe sends no client certificate, so a server that requires one can end its handshake.
            guard slot.tls.clientCertificate == nil else { return }
            failedProbes.append(
                CommandFailure(.unreachable, "cannot read the TLS certificate of \(endpoint): \(error.message)"))
        } catch {
            failedProbes.append(CommandFailure(error))
        }
    }

    private mutating func addCertificates(of slot: Configuration.Slot, at endpoint: String) throws {
        let context = try ToolContext.get()
        func certificates(_ pem: [UInt8]?) -> [Certificate] { pem.map { Certificate.all(in: $0, in: context) } ?? [] }
        /// Any of these certificates suffices.
        func add(_ alternatives: some Sequence<Certificate>, as owner: EndDate.Owner) throws {
            let validities = try alternatives.map { try $0.validity(in: context) }
            guard let last = validities.max(by: { $0.upperBound < $1.upperBound }) else { return }
            endDates.append(EndDate(of: owner, start: last.lowerBound, end: last.upperBound))
        }
        try add(certificates(slot.tls.clientCertificate).prefix(1), as: .clientCertificate(endpoint: endpoint))
        let deadline = Deadline(milliseconds: slot.deadlineMilliseconds)
        let peer = try Connection(slot).transport.peerCertificate(deadline: deadline)
        try add(certificates(peer.firstOfChain), as: .kmsCertificate(endpoint: endpoint))
        guard let top = certificates(peer.lastOfChain).first else { return }
        let anchors = certificates(slot.tls.authorities).filter { top.namesIssuer($0) || $0.subject == top.subject }
        try add(anchors, as: .caCertificate(endpoint: endpoint))
        let isNeededIntermediate = peer.chainLength == 2 && !anchors.contains { $0.subject == top.subject }
        if isNeededIntermediate { try add([top], as: .caCertificate(endpoint: endpoint)) }
    }
}
