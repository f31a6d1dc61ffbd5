// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import Glibc
import KMSModel
import KMSSupport

/// What a run of lego prints. lego has no other way to report the CA's responses.
package final class LegoLog {
    /// An error of the CA (RFC 8555, section 6.7).
    package struct Problem {
        /// Without the prefix of the URN.
        package let type: String
        package let detail: String

        package var text: String { detail.isEmpty ? type : "\(type): \(detail)" }

        var isLostAccount: Bool {
            type == "accountDoesNotExist" || (type == "unauthorized" && isAboutDeactivatedAccount)
        }

        /// Some CAs call an unknown profile `malformed`.
        var isAboutProfile: Bool { type == "invalidProfile" || (type == "malformed" && detail.contains("profile")) }

        var isFailedChallenge: Bool {
            !isLostAccount && ["unauthorized", "connection", "incorrectResponse", "dns", "tls"].contains(type)
        }

        private var isAboutDeactivatedAccount: Bool {
            detail.lowercased().contains("account") && detail.contains("deactivated")
        }

        /// The time in Let's Encrypt's "retry after 2030-01-02 03:04:05 UTC". lego 4.9 does not show `Retry-After`.
        var retryTime: Int64? {
            guard let time = detail.text(after: "retry after ")?.prefix(19) else { return nil }
            return Timestamp(iso8601: time.replacing(" ", with: "T") + "Z")?.seconds
        }
    }

    /// The last one.
    package private(set) var problem: Problem?
    /// The seconds that lego was about to sleep for the CA, if that is too long to wait.
    var refusedWait: Int64? { announcedWait ?? (issuanceDeadline?.isOver == true ? 3_600 : nil) }
    private var announcedWait: Int64?
    /// While the CA issues, lego 5.8 and later sleep as long as it asks, silently and past their own timeout.
    private var issuanceDeadline: Deadline?
    private(set) var confirmsRevocation: Bool = false
    private(set) var lacksProvider: Bool = false
    private(set) var validation: Validation = .complete
    /// The names in lego's final list of errors; nil before that list.
    private var listedNames: Set<Substring>?

    package let path: String
    private let descriptor: CInt
    private let isQuiet: Bool
    private let showsDebugLines: Bool
    private var unfinishedLine: [UInt8] = []
    private var withheld: ArraySlice<String> = []
    private var rateLimitedSeconds: Int64 = 0

    private static var maxLineBytes: Int { 16 << 10 }
    private static var maxWithheldLines: Int { 1_000 }
    private static var maxDetailBytes: Int { 400 }

    /// - Parameter isQuiet: whether lines appear only with `showWithheld`.
    init(path: String, isQuiet: Bool, showsDebugLines: Bool) throws {
        descriptor = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw PrivateFile.failure(path) }
        self.path = path
        self.isQuiet = isQuiet
        self.showsDebugLines = showsDebugLines
    }

    deinit { close(descriptor) }

    /// Reads some of what lego has printed since the last call, and returns whether there was anything.
    @discardableResult
    func poll() -> Bool {
        var buffer = [UInt8](repeating: 0, count: Self.maxLineBytes)
        let count = read(descriptor, &buffer, Self.maxLineBytes)
        for byte in buffer.prefix(max(count, 0)) {
            if byte != UInt8(ascii: "\n") { unfinishedLine.append(byte) }
            if byte == UInt8(ascii: "\n") || unfinishedLine.count == Self.maxLineBytes { endLine() }
        }
        return count > 0
    }

    /// Reads the rest, and deletes the file.
    package func finish() {
        while poll() {}
        if !unfinishedLine.isEmpty { endLine() }
        unlink(path)
    }

    func showWithheld() { for line in withheld { Output.write(line) } }

    /// Those of the ordered names that have failed.
    func failedNames(among names: [String]) -> [String] {
        let listed = names.filter { listedNames?.contains($0[...]) == true }
        if !listed.isEmpty, listed.count < names.count { return listed }
        // A CA that refuses a whole order quotes the names at fault. lego then lists all names, or none.
        let words = Set(problem?.detail.split(whereSeparator: "\"\\".contains) ?? [])
        let quoted = names.filter { words.contains($0[...]) }
        return quoted.isEmpty ? listed : quoted
    }

    private func endLine() {
        let line = String(decoding: unfinishedLine, as: UTF8.self)
        unfinishedLine = []
        notice(line)
        guard showsDebugLines || !(line.contains("[DEBUG]") || line.contains("level=DEBUG")) else { return }
        guard isQuiet else { return Output.write(line + "\n") }
        withheld.append(line + "\n")
        if withheld.count > Self.maxWithheldLines { withheld.removeFirst() }
    }

    private func notice(_ line: String) {
        // lego repeats a request with a bad nonce.
        if let found = Self.problem(in: line), found.type != "badNonce" { problem = found }
        if line.contains("already valid; skipping") { validation = .reused }
        if line.contains("one or more domains had a problem") { listedNames = [] }
        listedNames?.formUnion(Self.bracketedNames(in: line))
        if line.contains("unrecognized DNS provider") { lacksProvider = true }
        if line.contains("Certificate was revoked.") || line.contains("The certificate has been revoked.") {
            confirmsRevocation = true
        }
        if let timeout = line.text(after: "Waiting for certificates.")?.text(after: "timeout=").map(Self.seconds) {
            issuanceDeadline = Deadline(milliseconds: Int(timeout + timeout / 5) * 1_000)
        }
        guard let seconds = Self.wait(in: line).map(Self.seconds) else { return }
        if line.contains("(status: 429)") || line.contains("acme: error: 429") { rateLimitedSeconds += seconds }
        // lego's own back-off stays below a minute for an outage, and below two for a validation.
        let usual: Int64 = line.contains("Validation retrying.") ? 120 : 60
        if rateLimitedSeconds > 5 || seconds > usual { announcedWait = seconds }
    }

    /// lego 4, lego 5 and lego 5.10 each have their own form.
    private static func wait(in line: String) -> Substring? {
        let isRetry = line.contains("msg=Retry. ") || line.contains("Validation retrying.")
        if isRetry, let field = line.ranges(of: " duration=").last { return line[field.upperBound...] }
        return line.text(after: "): retrying in ") ?? line.text(after: "retrying request")?.text(after: "timeout=")
    }

    /// Reads lego 4's `[NAME] ERROR`, and lego 5's `[NAME: ERROR]`.
    private static func bracketedNames(in line: String) -> [Substring] {
        line.split(separator: " ").filter { $0.hasPrefix("[") }.map { $0.dropFirst().dropLast() }
    }

    /// Reads `URN :: DETAIL`, and Go's syntax for a structure.
    private static func problem(in line: String) -> Problem? {
        guard let rest = line.text(after: "urn:ietf:params:acme:error:") else { return nil }
        let type = rest.prefix { $0.isASCII && $0.isLetter }.prefix(50)
        var detail =
            rest.text(after: "\", Detail:\"")?.split(separator: "\", HTTPStatus:").first ?? rest.text(after: " :: ")
        // Go's syntax for an error that wraps the problem.
        if let end = detail?.firstRange(of: "\", err:(")?.lowerBound { detail = detail?[..<end] }
        // lego 5 quotes the whole error, and puts each name's part in brackets.
        if let field = detail?.ranges(of: " duration=").last { detail = detail?[..<field.lowerBound] }
        if line.contains(" error=\""), var quoted = detail, quoted.hasSuffix("\"") {
            quoted.removeLast()
            if quoted.hasSuffix("]") { quoted.removeLast() }
            detail = quoted.replacing("\\\"", with: "\"")
        }
        let bounded = String(decoding: (detail ?? "").utf8.prefix(maxDetailBytes), as: UTF8.self)
        return Problem(type: String(type), detail: Output.printable(bounded))
    }

    /// Reads a duration of Go, such as `24h0m0s`, or lego's `1d10h`, and rounds it up.
    private static func seconds(_ text: Substring) -> Int64 {
        let units: [Substring: Double] = ["d": 86_400, "h": 3_600, "m": 60, "s": 1]
        let word = text.prefix { !$0.isWhitespace }
        let parts = zip(word.split(whereSeparator: \.isLetter), word.split { !$0.isLetter })
        let total = parts.reduce(0) { $0 + (Double($1.0) ?? 0) * (units[$1.1] ?? 0) }
        return total > 0 ? Int64(min(total, 1e9).rounded(.up)) : 0
    }
}

extension StringProtocol where SubSequence == Substring {
    fileprivate func text(after marker: String) -> Substring? { firstRange(of: marker).map { self[$0.upperBound...] } }
}
