// SPDX-License-Identifier: Apache-2.0
import Glibc
import KMSSupport

/// The directives of an nginx.conf and of the files that it includes, in order and without their nesting.
///
/// `nginx -T` would load every key and needs the server's environment, so doctor reads the files itself.
package struct NginxConfiguration {
    package struct Failure: Error {
        package var path: String
        package var reason: String
    }

    package static var defaultPath: String { "/etc/nginx/nginx.conf" }

    /// The main file and the files that it includes.
    package private(set) var paths: [String] = []
    /// Each has a name and its arguments.
    private var directives: [[String]] = []
    /// Relative paths start here.
    private let folder: String
    /// Device and inode of the files that were read. One reading is enough, and ends an include loop.
    private var files: Set<[UInt64]> = []

    private static var maxFileBytes: Int { 64 << 20 }
    private static var maxIncludeDepth: Int { 64 }

    package init(path: String) throws(Failure) {
        folder = path.lastIndex(of: "/").map { String(path[...$0]) } ?? ""
        try read(path, depth: 0)
    }

    /// The arguments of each directive with this name.
    package func arguments(of name: String) -> [ArraySlice<String>] {
        directives.filter { $0.first == name }.map { $0.dropFirst() }
    }

    /// The first argument of each directive with this name.
    package func values(of name: String) -> [String] { arguments(of: name).compactMap(\.first) }

    /// The directives that name a client key for upstream connections.
    package static var upstreamKeyDirectives: [String] {
        ["proxy", "grpc", "uwsgi"].map { $0 + "_ssl_certificate_key" }
    }

    package func resolve(_ path: String) -> String { path.hasPrefix("/") ? path : folder + path }

    private mutating func read(_ path: String, depth: Int) throws(Failure) {
        var status = stat()
        if stat(path, &status) == 0, !files.insert([UInt64(status.st_dev), UInt64(status.st_ino)]).inserted { return }
        guard depth <= Self.maxIncludeDepth else {
            throw Failure(path: path, reason: "includes are nested more than \(Self.maxIncludeDepth) deep")
        }
        let bytes: [UInt8]
        do {
            bytes = try GivenFile(path: path, limit: Self.maxFileBytes).bytes
        } catch {
            throw Failure(path: path, reason: error.reason)
        }
        guard !bytes.contains(0) else { throw Failure(path: path, reason: "is not a text file in UTF-8") }
        paths.append(path)
        for directive in NginxSyntax.directives(in: bytes) {
            directives.append(directive)
            guard directive.count == 2, directive[0] == "include" else { continue }
            for included in Self.expand(resolve(directive[1])) { try read(included, depth: depth + 1) }
        }
    }

    /// As in NGINX, a pattern may match nothing, but a plain path must exist.
    package static func expand(_ pattern: String) -> [String] {
        guard pattern.contains(where: { "*?[".contains($0) }) else { return [pattern] }
        var matches = glob_t()
        defer { globfree(&matches) }
        guard glob(pattern, 0, nil, &matches) == 0 else { return [] }
        return (0..<Int(matches.gl_pathc)).compactMap { matches.gl_pathv[$0].map { String(cString: $0) } }
    }
}

/// Splits a file by the rules of ngx_conf_read_token. It reports no syntax errors: that is the job of `nginx -t`.
private enum NginxSyntax {
    static func directives(in bytes: [UInt8]) -> [[String]] {
        var directives: [[String]] = []
        var words: [String] = []
        var rest = bytes[...]
        while let first = rest.first {
            switch Unicode.Scalar(first) {
            case " ", "\t", "\r", "\n": rest.removeFirst()
            case "#": rest = rest.drop { $0 != UInt8(ascii: "\n") }
            case ";", "{", "}":
                rest.removeFirst()
                if !words.isEmpty { directives.append(words) }
                words = []
            case "\"", "'":
                rest.removeFirst()
                words.append(word(&rest) { byte, _ in byte == first })
                rest = rest.dropFirst()
            default:
                words.append(
                    word(&rest) { byte, previous in
                        " \t\r\n;".utf8.contains(byte) || (byte == UInt8(ascii: "{") && previous != UInt8(ascii: "$"))
                    })
            }
        }
        return directives
    }

    private static func word(_ rest: inout ArraySlice<UInt8>, until isEnd: (UInt8, UInt8?) -> Bool) -> String {
        var word: [UInt8] = []
        while let byte = rest.first, !isEnd(byte, word.last) {
            rest.removeFirst()
            guard byte == UInt8(ascii: "\\"), let escaped = rest.popFirst() else {
                word.append(byte)
                continue
            }
            word += "\"'\\".utf8.contains(escaped) ? [escaped] : [byte, escaped]
        }
        return String(decoding: word, as: UTF8.self)
    }
}
