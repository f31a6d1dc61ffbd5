import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSSupport
import KMSTransport

/// NGINX Plus's REST API (ngx_http_api_module), as far as key-value zones go.
final class NginxAPI {
    /// `http://127.0.0.1:8443/api`.
    let address: String
    private let transport: CurlTransport
    private let timeoutMilliseconds: Int

    /// - Parameters:
    ///   - address: `http://` to this machine only: private keys go there. Without a path it is /api.
    ///   - caFile: PEM; nil: the system's authorities.
    /// - Throws: `CommandFailure`.
    init(_ address: String, caFile: String?, timeout: Int) throws {
        do {
            var url = try EndpointURL(address, allowsLoopbackHTTP: true)
            if url.path.isEmpty { url = try EndpointURL(url.text + "/api", allowsLoopbackHTTP: true) }
            var options = TransportOptions(endpoint: url.text)
            options.server = "NGINX"
            options.allowsLoopbackHTTP = true
            options.tls.authorities = try caFile.map { try KeyFileInput.authorities($0) }
            self.address = url.text
            transport = try CurlTransport(options)
        } catch let failure as EndpointURL.Failure {
            throw CommandFailure(.input, "invalid NGINX API URL: \(failure.reason)")
        } catch let error as TransportError {
            throw CommandFailure(.input, "NGINX's API: \(error.message)")
        }
        timeoutMilliseconds = timeout * 1_000
    }

    /// - Parameter body: JSON; our copies of it are zeroed.
    func send(_ method: HTTPRequest.Method, _ path: String, body: Secret? = nil) throws -> HTTPResponse {
        var request = HTTPRequest(
            method, path, body: body.map { $0.withBytes { Array($0) } }, isRepeatable: method != .post)
        defer { request.body?.withUnsafeMutableBytes { Secret.wipe($0) } }
        do {
            return try transport.perform(request, deadline: Deadline(milliseconds: timeoutMilliseconds))
        } catch {
            throw CommandFailure(
                error.kind == .protocolViolation ? .invalidResponse : .unreachable,
                "cannot reach NGINX's API: \(error.message)",
                remedy: "Check that NGINX is running and that --nginx points to the server with `location /api`."
                    + " If kmsd runs on this machine, the two need different ports: both default to 8443.")
        }
    }

    /// What NGINX says of a request that failed: `{"error": {"status", "text", "code"}}`.
    struct Problem: Decodable {
        struct Body: Decodable {
            var text: String
            var code: String
        }
        var error: Body
    }

    static func problem(_ response: HTTPResponse) -> Problem.Body? {
        (try? JSONDecoder().decode(Problem.self, from: Data(response.body)))?.error
    }

    func failure(_ response: HTTPResponse, doing: String) -> CommandFailure {
        let problem = Self.problem(response)
        let reason = problem.map { ": " + String($0.text.prefix(200)) } ?? ""
        let message = "\(doing) at \(address)\(reason) (HTTP \(response.status))"
        if let redirect = response.redirect {
            return CommandFailure(
                .input, "\(doing): \(address) \(response.redirection(to: redirect))",
                remedy: "If that is NGINX's API, pass its URL to --nginx.")
        }
        switch (response.status, problem?.code) {
        case (404, "KeyvalNotFound"):
            return CommandFailure(
                .input, message,
                remedy: "NGINX needs this zone: keyval_zone zone=NAME:1m; and a keyval that uses it.")
        case (404, _): return CommandFailure(.input, message, remedy: "Is this NGINX Plus, R18 or later?")
        case (401, _), (403, _):
            return CommandFailure(.refused, message, remedy: "Allow this host: allow 127.0.0.1; in `location /api`.")
        case (405, _): return CommandFailure(.refused, message, remedy: "The API is read-only: set `api write=on;`.")
        case (413, _):
            return CommandFailure(
                .input, message,
                remedy: "Set client_body_buffer_size 64k; in `location /api`: NGINX's API rejects a body"
                    + " larger than this buffer.")
        case (500..., _):
            return CommandFailure(.unreachable, message, remedy: "Is the zone full? See NGINX's error log.")
        default:
            return CommandFailure(
                .invalidResponse, message,
                remedy: "Check --nginx: it must be NGINX's API itself, not another program.")
        }
    }
}
