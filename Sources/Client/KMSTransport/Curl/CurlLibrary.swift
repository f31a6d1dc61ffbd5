internal import CCurl
internal import COpenSSL
internal import CTransport

/// libcurl's process-wide part.
package enum CurlLibrary {
    /// Before 7.88 OpenSSL writes to the socket itself, with write(2), which cannot be told not to raise SIGPIPE. Since then
    /// libcurl does, with MSG_NOSIGNAL. Set once.
    @exclusivity(unchecked) nonisolated(unsafe) private(set) static var mayRaisePipe = true

    /// Whether libcurl signs all headers that it is given for AWS; before 7.86 it leaves out X-Amz-Target and the session
    /// token. Set once.
    @exclusivity(unchecked) nonisolated(unsafe) package private(set) static var signsAllHeaders = true

    /// Since 8.9 libcurl keeps the socket of a connection that it has ended until the other end says goodbye too. Set once.
    @exclusivity(unchecked) nonisolated(unsafe) private(set) static var keepsEndedSockets = true

    /// libcurl 8.21 reads its default CA file if none is set, and 8.14 does not. The versions between are untested. Set once.
    @exclusivity(unchecked) nonisolated(unsafe) private(set) static var mayReadDefaultCAs: Bool = true

    /// Starts libcurl; every transport does, before its first request, inside `CurlScope`.
    ///
    /// Not in C_Initialize: `curl_global_init` loads openssl.cnf, which may name an engine that initialises this very
    /// module, and a host's own `curl_global_init` may be what is loading us; its lock is held then. There is no
    /// `curl_global_cleanup`: it would be the host's libcurl that ends.
    static func start() throws(TransportError) {
        if let missing = curl_functions_missing() {
            throw TransportError(
                .refused, "\(String(cString: missing)) is missing; install libcurl 7.76 or newer", wasNeverSent: true)
        }
        guard let version = CCurl_version() else {
            throw TransportError(.refused, "libcurl does not report its version", wasNeverSent: true)
        }
        let number = version.pointee.version_num
        let text = version.pointee.version.map { String(cString: $0) } ?? "?"
        let tls = version.pointee.ssl_version.map { String(cString: $0) } ?? "none"
        let own = String(cString: OpenSSL_version(OPENSSL_VERSION_STRING))
        if let problem = problem(version: number, text, tls: tls, ownOpenSSL: own) {
            throw TransportError(.refused, problem, wasNeverSent: true)
        }
        mayRaisePipe = number < 0x07_58_00
        signsAllHeaders = number >= 0x07_56_00
        keepsEndedSockets = number >= 0x08_09_00
        mayReadDefaultCAs = number >= 0x08_0F_00
        let result = host_engines_keep { Int32(bitPattern: curl_global_init(Int(CURL_GLOBAL_SSL)).rawValue) }
        let code = CURLcode(rawValue: UInt32(bitPattern: result))
        guard code == CURLE_OK else {
            throw TransportError(
                .refused, "libcurl failed to initialize: \(String(cString: curl_easy_strerror(code)))",
                wasNeverSent: true)
        }
    }

    /// Why the module cannot use a libcurl; nil: it can.
    ///
    /// - Parameters:
    ///   - version: as `0xMMmmpp`.
    ///   - text: the same for people.
    ///   - tls: the TLS libraries that it was built with, those in brackets not in use.
    ///   - own: the version of the OpenSSL that this module is linked to. libcurl must use the same: its connections get
    ///     certificates that were read with this one.
    package static func problem(version: UInt32, _ text: String, tls: String, ownOpenSSL own: String) -> String? {
        guard version >= 0x07_4C_00 else { return "libcurl \(text) is too old; install 7.76 or newer" }
        let series = "OpenSSL/" + own.prefix { $0 != "." } + "."
        guard tls.split(separator: " ").contains(where: { $0.hasPrefix(series) }) else {
            return
                "libcurl uses \(tls) for TLS, but this module uses OpenSSL \(own); install a libcurl built with it"
        }
        return nil
    }
}
