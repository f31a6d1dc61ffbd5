import CommandSupport
import KMSChains
import KMSClient
import KMSSupport
import KMSTransport
import OpenSSLCrypto

/// What helps against a connection that does not come about.
package enum Remedy {
    /// Where the reader gives what is missing.
    package enum Place {
        /// Options and variables of kmsctl.
        case commandLine
        /// The module's configuration.
        case module
    }

    package static func of(
        _ error: TransportError, at url: EndpointURL, place: Place, _ slot: Configuration.Slot
    ) -> String? {
        let proxy = slot.proxy
        switch error.kind {
        case .tls where error.tlsFailure == .wrongName: return ofWrongName(at: url, slot)
        case .tls: return ofTLS(error.tlsFailure, at: url, place: place)
        case .refused:
            return slot.tls.clientCertificate != nil
                ? "Check cert_file and key_file: the key must match the certificate and be unencrypted PEM."
                : "Check the CA file and the address."
        case .resolution, .connection, .timedOut, .interrupted, .protocolViolation, .noMemory: break
        }
        if proxy.applies(to: url.host) {
            return
                "The connection goes through the proxy \(proxy.shownAddress) (\(proxy.origin)): check that it is"
                + " running and allows connections to \(url.host), or add \(url.host) to no_proxy."
        }
        switch error.kind {
        case .timedOut:
            return "The request timed out: the KMS is hung, stopped or overloaded, or a firewall is dropping the"
                + " request. Check the KMS's log" + (place == .commandLine ? ", or increase --timeout." : ".")
        case .connection, .interrupted:
            // Of the first connection the transport's message says what to check; doctor comes here after TCP worked.
            guard place == .module || error.kind == .interrupted else { return nil }
            return "The connection closed without a response: the KMS is starting or stopping, or another service uses"
                + " this port. Check the KMS's log and the endpoint."
        case .protocolViolation: return "Check that \(url) is the address of a KMS."
        case .resolution, .tls, .refused, .noMemory: return nil
        }
    }

    /// For a 404 where the session begins: something answers, but not the API.
    package static func notAnAPI(_ url: EndpointURL) -> String {
        let hint = url.path.isEmpty ? "" : " Usually it has no path: try the address without \(url.path)."
        return "Is \(url) the API of the KMS?" + hint
    }

    /// kmsd's setting replaces the present names, which the other machines use. So the line repeats them.
    private static func ofWrongName(at url: EndpointURL, _ slot: Configuration.Slot) -> String {
        let advice = "Use a host name or address from the KMS's certificate in the endpoint or in tls_server_name."
        guard let context = try? ToolContext.get(),
            let peer = try? Connection(slot, endpoints: [url.text]).transport.peerCertificate(
                deadline: Deadline(milliseconds: slot.deadlineMilliseconds)),
            let leaf = Certificate.all(in: peer.firstOfChain, in: context).first, leaf.issuer.contains("kmsd CA ".utf8),
            let present = try? leaf.alternativeNames(in: context).map(\.text)
        else { return advice }
        let wanted = slot.tls.serverName ?? url.host.filter { !"[]".contains($0) }
        // The certificate is not verified, so its names could be any text.
        let names = (present + [wanted]).unique.filter {
            $0.allSatisfy { $0.isLetter || $0.isNumber || "-._*:".contains($0) }
        }
        let line = "tls.names = [\(names.map { "\"\($0)\"" }.joined(separator: ", "))]"
        return "\(advice) Or put `\(line)` at the top of /etc/kmsd/kmsd.conf, and reload kmsd."
    }

    private static func ofTLS(_ failure: TLSFailure?, at url: EndpointURL, place: Place) -> String {
        switch failure {
        case .notTLS: "Port \(url.port) of \(url.host) does not speak TLS: check the port of the endpoint."
        case .unusableClientKey: "Check cert_file and key_file: the key must match the certificate."
        case .wrongPin:
            "The KMS's public key does not match pinned_public_keys. If the key was changed on purpose, pin the new"
                + " one as well. Otherwise something is intercepting the connection."
        case .wrongVersion: "The KMS does not support the TLS version that min_tls_version requires."
        case .expired:
            "Renew the KMS's certificate, or correct this machine's clock. This machine's copy of kmsd's CA certificate"
                + " can expire too. Run `kmsctl nginx sync`, or replace it with kmsd's ca.pem."
        case .notYetValid: "Compare the clocks of this machine and of the KMS, and correct the one that is wrong."
        case .clientCertificateRejected:
            "The KMS requires a client certificate that it trusts: check cert_file and key_file."
        case .unknownCA where place == .commandLine:
            "For kmsctl, specify the KMS's CA certificate with --ca-file or KMSCTL_CA_FILE."
        case .unknownCA: "Specify the KMS's CA certificate in ca_certs_file (or --ca-file)."
        case .distrustedCA:
            "The CA file's trust settings exclude this CA for TLS servers. Check the endpoint and that file."
        case .wrongName, .noCommonCipher, nil:
            "The TLS handshake failed: compare TLS versions, ciphers and certificates of this machine and the KMS."
        }
    }
}
