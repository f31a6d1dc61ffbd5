// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSSupport
import KMSTransport
import TestSupport
import Testing

/// A scripted KMS, with its token services, that accepts exactly the requests of a text. It opens no connection.
///
/// Each line is `METHOD PATH once [HEADERS] BODY -> STATUS [INDEX] BODY`, and an indented line continues it.
/// - `once` marks a request that is not repeatable.
/// - `[HEADERS]` replaces `headers`, and `[INDEX]` is the value of the request's `wantedHeader`.
/// - The path of a token service includes its endpoint, and that of an AWS operation is the operation's name.
/// - The JSON string `"*"` matches any string or number, and `*` matches a form field's value or the date in a path.
/// - `$name` is replaced from `names`.
/// - The status `down` is a failed connection.
///
/// Only adjacent GET requests can come in any order. Secrets contain `canary`, which no error may quote.
final class Transcript {
    let clock = ManualClock()
    let folder: ConfigurationFolder
    /// All headers of a request, sorted and joined by semicolons.
    var headers = ""
    var names: [String: String] = [:]
    private let server = Server()

    init() throws { folder = try ConfigurationFolder() }

    /// The options of the latest token service.
    var tokenService: TransportOptions? { server.options.withLock { $0 } }

    func slot(_ text: String, _ variables: [String: String] = [:]) throws -> Configuration.Slot {
        var all = variables.mapValues(expand)
        all["KMS_PKCS11_CONF"] = try folder.write(expand(text))
        return try Configuration.load(in: TestContext.get(), tokenTransports: server) { all[$0] }.slots[0]
    }

    func backend(_ text: String, _ variables: [String: String] = [:]) throws -> any Backend {
        BackendTable.make(try slot(text, variables), transport: server.transport(at: ""))
    }

    /// The error of a configuration.
    func mistake(_ text: String, _ variables: [String: String] = [:]) -> String {
        do {
            _ = try slot(text, variables)
            return "no error"
        } catch {
            return "\(error)"
        }
    }

    /// The latest request whose path, without its query, ends with the text.
    func request(_ path: String) throws -> HTTPRequest {
        try #require(server.state.withLock { $0.served.last { (plain($0.path) + $0.operation).hasSuffix(path) } })
    }

    /// A string in the JSON of that request.
    func field(_ name: String, sentTo path: String) throws -> String {
        try #require(try JSON(request(path).text)[name]?.text)
    }

    @discardableResult
    func expect<Value>(_ script: String, at place: SourceLocation = #_sourceLocation, _ body: () throws -> Value)
        throws -> Value
    {
        let lines = expand(script).replacing("\n ", with: " ").split(separator: "\n")
        let exchanges = lines.map { Exchange($0, headers: expand(headers)) }
        server.state.withLock { $0.pending = exchanges }
        defer {
            let problems = server.state.withLock { state in
                exchange(&state.problems, with: []) + state.pending.map { "not sent: \($0.head) \($0.body)" }
            }
            for problem in problems { Issue.record("\(problem)", sourceLocation: place) }
        }
        return try clock.run(body)
    }

    func expect<Value: Equatable>(
        _ script: String, returns value: Value, at place: SourceLocation = #_sourceLocation, _ body: () throws -> Value
    ) throws {
        let result = try expect(script, at: place, body)
        #expect(result == value, "\(script)", sourceLocation: place)
    }

    /// - Parameter words: a part of the error's message or remedy.
    @discardableResult
    func expect(
        _ script: String, fails kind: BackendError.Kind, _ words: String, at place: SourceLocation = #_sourceLocation,
        _ body: () throws -> Any
    ) -> BackendError? {
        let error = #expect(throws: BackendError.self, "\(script)", sourceLocation: place) {
            try expect(script, at: place, body)
        }
        guard let error else { return nil }
        let text = error.message + ". " + (error.remedy ?? "")
        if error.kind != kind || !text.contains(words) || text.contains("canary") {
            Issue.record("\(error.kind): \(text), instead of \(kind): \(words)", sourceLocation: place)
        }
        return error
    }

    func expand(_ text: String) -> String {
        let parts = text.split(separator: "$", omittingEmptySubsequences: false)
        return parts.dropFirst().reduce(String(parts[0])) { text, part in
            let name = part.prefix { $0.isLetter || $0.isNumber }
            return text + (names[String(name)].map(expand) ?? "$\(name)") + part.dropFirst(name.count)
        }
    }
}

private struct Exchange {
    /// Everything before the request's body.
    let head: String
    let body: String
    let response: HTTPResponse?

    init(_ line: Substring, headers: String) {
        let sides = line.split(separator: " -> ", maxSplits: 1)
        var rest = sides[0]
        func take(until end: Character) -> String {
            let part = rest.prefix { $0 != end }
            rest = rest.dropFirst(part.count + 1).drop { $0 == " " }
            return String(part)
        }
        func bracketed() -> String? {
            guard rest.first == "[", rest.dropFirst().first?.isLetter == true || rest.hasPrefix("[-") else {
                return nil
            }
            return String(take(until: "]").dropFirst())
        }
        let start = [take(until: " "), take(until: " ")] + (rest.hasPrefix("once") ? [take(until: " ")] : [])
        head = start.joined(separator: " ") + " [\(bracketed() ?? headers)]"
        body = String(rest.reversed().drop { $0 == " " }.reversed())
        rest = sides[1]
        let status = Int(take(until: " "))
        let index = bracketed()
        var response = status.map { answer($0, String(rest)) }
        response?.wantedHeader = index
        self.response = response
    }

    func accepts(_ sentHead: String, _ text: String) -> Bool {
        let ends = head.split(separator: "*")
        let hasDate = ends.count == 2 && sentHead.hasPrefix(ends[0]) && sentHead.hasSuffix(ends[1])
        guard hasDate || sentHead == head else { return false }
        if let expected = try? JSON(body) { return (try? JSON(text)).map(expected.matches) ?? false }
        let (wanted, sent) = (body.split(separator: "&"), text.split(separator: "&"))
        return wanted.count == sent.count
            && zip(wanted, sent).allSatisfy { $0.hasSuffix("=*") ? $1.hasPrefix($0.dropLast()) : $0 == $1 }
    }
}

private final class Server: TokenTransports {
    struct State {
        var pending: [Exchange] = []
        var served: [HTTPRequest] = []
        var problems: [String] = []
    }

    let state = Locked(State())
    let options = Locked<TransportOptions?>(nil)

    func transport(for options: TransportOptions) -> any HTTPTransport {
        self.options.withLock { $0 = options }
        return transport(at: options.endpoints.joined())
    }

    func transport(at endpoint: String) -> ScriptedTransport {
        ScriptedTransport { (request, _) throws(TransportError) in
            guard let response = self.respond(to: request, at: endpoint) else {
                throw TransportError(.connection, "no connection")
            }
            return response
        }
    }

    private func respond(to request: HTTPRequest, at endpoint: String) -> HTTPResponse? {
        let target = request.path == "/" && !request.operation.isEmpty ? request.operation : request.path
        let head =
            "\(request.method.rawValue) \(endpoint)\(target)\(request.isRepeatable ? "" : " once") [\(request.lines)]"
        return state.withLock { state in
            let candidates = state.pending.prefix(max(1, state.pending.prefix { $0.head.hasPrefix("GET") }.count))
            guard let index = candidates.firstIndex(where: { $0.accepts(head, request.text) }) else {
                state.problems.append("unexpected: \(head) \(request.text)")
                return nil
            }
            state.served.append(request)
            var response = state.pending.remove(at: index).response
            if request.wantedHeader == nil { response?.wantedHeader = nil }
            return response
        }
    }
}

extension HTTPRequest {
    var text: String { String(decoding: body ?? [], as: UTF8.self) }

    /// The headers, or `-`. libcurl computes AWS's signature, so `Signer` stands for its inputs.
    fileprivate var lines: String {
        var lines = (headers?.fields ?? []).filter { $0.name != "X-Amz-Target" }.map { "\($0.name): \($0.value.text)" }
        if let value = authorization?.text, !value.isEmpty { lines.append("Authorization: " + value) }
        if let signer = headers.flatMap({ Mirror(reflecting: $0).descendant("signer", "some") }) {
            let inputs = Mirror(reflecting: signer).children.map { ($0.value as? Secret)?.text ?? "\($0.value)" }
            lines.append("Signer: " + inputs.joined(separator: " ").filter { $0 != "\0" })
        }
        return lines.isEmpty ? "-" : lines.sorted().joined(separator: "; ")
    }
}

extension JSON {
    fileprivate func matches(_ other: JSON) -> Bool {
        switch (self, other) {
        case (.string("*"), .string), (.string("*"), .number): true
        case (.object(let own), .object(let sent)):
            own.count == sent.count && own.allSatisfy { name, value in sent[name].map(value.matches) ?? false }
        default: self == other
        }
    }
}
