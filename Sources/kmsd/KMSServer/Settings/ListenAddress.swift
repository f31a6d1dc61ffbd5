internal import KMSChains
internal import KMSStore

/// HOST:PORT. IPv6 addresses stand in brackets; port 0 picks a free one.
package struct ListenAddress: Sendable, Equatable, CustomStringConvertible {
    package let host: String
    package let port: Int

    package init(host: String, port: Int) {
        self.host = host
        self.port = port
    }

    package init(_ text: String) throws(SettingError) {
        let example = "write HOST:PORT, for example 127.0.0.1:8443 or [::1]:8443"
        do {
            let address = try HostAndPort(text)
            self.init(host: address.host, port: Int(address.port))
        } catch {
            switch error {
            case .missingPort: throw SettingError("\"\(text)\" needs both a host and a port; \(example)")
            case .invalidPort:
                throw SettingError("the port in \"\(text)\" is not a number from 0 to 65535; \(example)")
            case .missingBrackets: throw SettingError("the IPv6 address in \"\(text)\" needs brackets; \(example)")
            case .missingHost: throw SettingError("\"\(text)\" has no host; \(example), or 0.0.0.0 for all addresses")
            }
        }
    }

    /// Only programs of this machine reach it.
    var isLoopback: Bool { host == "::1" || ServerIdentity.address(host).map { $0.count == 4 && $0[0] == 127 } == true }

    package var description: String { (host.contains(":") ? "[\(host)]" : host) + ":\(port)" }

    /// The same host with the port that was given to it.
    package func on(port: Int) -> ListenAddress { ListenAddress(host: host, port: port) }
}
