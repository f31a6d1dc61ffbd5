import CommandSupport
import Glibc
import KMSAdmin
import KMSClient
import KMSFleet
import KMSHealth
import KMSModel
import KMSSupport
import KMSTransport

// From the name of a node to a TLS connection that is trusted.

extension Diagnosis {
    /// DNS, TCP or proxy, TLS and the clock of one node.
    ///
    /// - Returns: the connection, when the node answers over TLS and is trusted.
    mutating func network(_ endpoint: String, slot: Configuration.Slot) -> Connection? {
        guard let url = try? EndpointURL(endpoint, allowsLoopbackHTTP: slot.allowsLoopbackHTTP) else { return nil }
        let usesProxy = !url.isPlain && slot.proxy.applies(to: url.host)
        guard let accepting = usesProxy ? proxy(url, slot) : direct(url, slot) else {
            omit([.tls, .clock], slot: slot.label, subject: endpoint)
            return nil
        }
        let reached = run(.tls, slot: slot.label, subject: endpoint) { () throws(CommandFailure) in
            try Self.handshake(url, slot, among: accepting)
        }
        guard let reached else {
            omit([.clock], slot: slot.label, subject: endpoint)
            return nil
        }
        judge(slot: slot.label, subject: url.text) { $0.probeTLS(at: url.text, of: slot) }
        clock(reached.response, url, slot)
        return reached.connection
    }

    // MARK: - Name and connection

    /// - Returns: the addresses of the node that accept connections; nil: none does.
    private mutating func direct(_ url: EndpointURL, _ slot: Configuration.Slot) -> [String]? {
        let variable = slot.hasFortanixAPI ? "FORTANIX_API_ENDPOINT or " : ""
        let addresses = run(.dns, slot: slot.label, subject: url.host) { () throws(CommandFailure) in
            try Self.resolve(
                url.host, url.port,
                "Check the host name in \(variable)api_endpoint, and this machine's DNS.")
        }
        guard let addresses else {
            omit([.tcp], slot: slot.label, subject: url.text)
            return nil
        }
        return run(.tcp, slot: slot.label, subject: "\(url.host):\(url.port)") { () throws(CommandFailure) in
            try Self.connect(
                addresses, url.port, slot,
                "Check that the KMS is running, that the port is correct, and that no firewall blocks it.")
        }
    }

    /// - Returns: no address, because only the proxy knows those of the node; nil: the proxy accepts no connection.
    private mutating func proxy(_ url: EndpointURL, _ slot: Configuration.Slot) -> [String]? {
        let address = slot.proxy.shownAddress
        skip(
            .dns, slot: slot.label, subject: url.host, "the proxy \(address) (\(slot.proxy.origin)) resolves the name")
        skip(.tcp, slot: slot.label, subject: url.text, "the connection goes through the proxy \(address)")
        let connected: [String]? = run(.proxy, slot: slot.label, subject: address) { () throws(CommandFailure) in
            let remedy =
                "Check the proxy setting or \(slot.proxy.origin), and that the proxy is running; or add"
                + " \(url.host) to no_proxy."
            guard let place = slot.proxy.place else {
                throw CommandFailure(.input, "\(address) is not the address of a proxy", remedy: remedy)
            }
            let addresses = try Self.resolve(place.host, place.port, remedy).0
            return try Self.connect(addresses, place.port, slot, remedy)
        }
        return connected == nil ? nil : []
    }

    private static func resolve(
        _ host: String, _ port: Int, _ remedy: String
    ) throws(CommandFailure) -> ([NetworkProbe.Address], String) {
        do {
            let addresses = try NetworkProbe.resolve(host, port: port)
            return (addresses, "\(host) is \(addresses.map(\.text).joined(separator: ", "))")
        } catch {
            throw CommandFailure(.unreachable, "\(host): \(error.reason)", remedy: remedy)
        }
    }

    private static func connect(
        _ addresses: [NetworkProbe.Address], _ port: Int, _ slot: Configuration.Slot, _ remedy: String
    ) throws(CommandFailure) -> ([String], String) {
        do {
            let deadline = slot.deadline
            let accepting = try NetworkProbe.connect(to: addresses, deadline: deadline).map(\.text)
            return (accepting, "\(accepting.joined(separator: ", ")) port \(port) accepts connections")
        } catch {
            throw CommandFailure(.unreachable, "port \(port): \(error.reason)", remedy: remedy)
        }
    }

    // MARK: - TLS

    /// - Parameter accepting: the addresses that accept connections. Several may belong to different servers.
    private static func handshake(
        _ url: EndpointURL, _ slot: Configuration.Slot, among accepting: [String]
    ) throws(CommandFailure) -> ((connection: Connection, response: HTTPResponse), String) {
        let deadline = slot.deadline
        var connection: Connection?
        do {
            let new = try Connection(slot, endpoints: [url.text])
            connection = new
            var request = slot.healthRequest
            request.isProbe = true
            let response = try new.transport.perform(request, deadline: deadline)
            if url.isPlain { return ((new, response), "no TLS on loopback; health check returned \(response.status)") }
            let shown = (try? new.transport.peerCertificate(deadline: deadline)).map { "; " + describe($0) } ?? ""
            let origin = response.peer.flatMap { accepting.count > 1 ? " from \($0)" : nil } ?? ""
            let detail = "trusted by \(authority(slot)); health check returned \(response.status)\(origin)\(shown)"
            return ((new, response), detail)
        } catch {
            // Of a certificate that is not trusted one wants to know which it is.
            let shown =
                error.kind == .tls
                ? (try? connection?.transport.peerCertificate(deadline: deadline)).map(describe) : nil
            let remedies = [
                url.isPlain
                    ? "Check that an agent listens there without TLS, or use https://."
                    : Remedy.of(error, at: url, place: .module, slot),
                otherServer(among: accepting, url),
            ].compactMap { $0 }
            throw CommandFailure(
                .unreachable, error.message + (shown.map { "; " + $0 } ?? ""),
                remedy: remedies.isEmpty ? nil : remedies.joined(separator: " "))
        }
    }

    /// The remedy for a name whose addresses lead to different servers; nil: only one address accepts connections.
    ///
    /// It names all of them, because libcurl 8.14 does not tell at which one a handshake failed.
    private static func otherServer(among accepting: [String], _ url: EndpointURL) -> String? {
        guard accepting.count > 1 else { return nil }
        return "Several addresses of \(url.host) accept connections (\(accepting.joined(separator: ", "))). If one"
            + " belongs to another server, use the KMS's address in the endpoint."
    }

    private static func authority(_ slot: Configuration.Slot) -> String {
        switch (slot.tls.authorities != nil, slot.tls.addsSystemAuthorities) {
        case (false, _): "the system trust store"
        case (true, false): "the configured CA"
        case (true, true): "the configured CA or the system trust store"
        }
    }

    private static func describe(_ certificate: PeerCertificate) -> String {
        let life =
            certificate.isEarly
            ? "not valid yet" : certificate.daysLeft < 0 ? "expired" : "valid for \(certificate.daysLeft) more days"
        return "the KMS's certificate is for \(certificate.names), issued by \(certificate.issuer), \(life)"
            + " (until \(certificate.end)), sent with \(certificate.chainLength - 1) chain certificate(s);"
            + " its pin is \(certificate.pin)"
    }

    // MARK: - Clock

    /// Seconds by which the clocks may differ before certificates and audit records are in doubt.
    private static var tolerance: Int { 60 }

    private mutating func clock(_ response: HTTPResponse, _ url: EndpointURL, _ slot: Configuration.Slot) {
        guard let there = response.serverTime else {
            return skip(.clock, slot: slot.label, subject: url.text, "the KMS does not report its time")
        }
        let difference = time(nil) - there
        guard abs(difference) > Self.tolerance else {
            return pass(.clock, slot: slot.label, subject: url.text, "this machine's clock and the KMS's agree")
        }
        warn(
            .clock, slot: slot.label, subject: url.text,
            "this machine's clock is \(abs(difference)) s \(difference > 0 ? "ahead of" : "behind") the KMS's",
            remedy: "Synchronize both clocks with NTP (timedatectl set-ntp true).")
    }
}
