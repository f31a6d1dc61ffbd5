// SPDX-License-Identifier: Apache-2.0
import Glibc
import KMSSupport

/// The directives of an nginx.conf and of the files that it includes, in order.
///
/// `nginx -T` would load every key and needs the server's environment, so doctor reads the files itself.
package struct NginxConfiguration {
    package struct Failure: Error {
        package var path: String
        package var reason: String

        package init(path: String, reason: String) { (self.path, self.reason) = (path, reason) }
    }

    /// A block, such as `http` or `server`.
    package struct Block {
        fileprivate let parent: Int?
        package let name: String
        /// What follows the opening brace.
        package let first: NginxDirective?
        /// The indices of the block's own directives, by name.
        fileprivate var members: [String: [Int]] = [:]
        /// The arguments of the block's own directives, by name.
        package fileprivate(set) var directives: [String: [[String]]] = [:]
    }

    package static var defaultPath: String { "/etc/nginx/nginx.conf" }

    /// The main file and the files that it includes.
    package private(set) var paths: [String] = []
    package private(set) var contents: [String: [UInt8]] = [:]
    package private(set) var directives: [NginxDirective] = []
    package private(set) var blocks: [Block] = []
    /// The indices of the main context's directives.
    private var main: [Int] = []
    /// Relative paths start here.
    private let folder: String
    /// The indices of each file's top-level directives, by device and inode. Reading a file once ends an include loop.
    private var files: [[UInt64]: [Int]] = [:]

    private static var maxFileBytes: Int { 64 << 20 }
    private static var maxIncludeDepth: Int { 64 }

    package init(path: String) throws(Failure) {
        folder = path.lastIndex(of: "/").map { String(path[...$0]) } ?? ""
        main = try read(path, in: nil, depth: 0)
    }

    /// A configuration without directives.
    init() { folder = "" }

    /// The arguments of each directive with this name.
    package func arguments(of name: String) -> [ArraySlice<String>] {
        directives.filter { $0.name == name }.map { $0.words.dropFirst() }
    }

    /// The arguments of each directive with this name in the main context.
    func mainArguments(of name: String) -> [ArraySlice<String>] {
        main.map { directives[$0].words }.filter { $0.first == name }.map { $0.dropFirst() }
    }

    /// The first argument of each directive with this name.
    package func values(of name: String) -> [String] { arguments(of: name).compactMap(\.first) }

    /// The first argument of each directive with this name that the block has or inherits.
    package func values(of name: String, in block: Block) -> [String] {
        directives(name, in: block).map(\.value)
    }

    /// The directives with this name and an argument that the block has or inherits.
    package func directives(_ name: String, in block: Block) -> [NginxDirective] {
        let scopes = sequence(first: block) { $0.parent.map { blocks[$0] } }
        return (scopes.first { $0.members[name] != nil }?.members[name] ?? []).map { directives[$0] }.filter {
            $0.words.count > 1
        }
    }

    /// The indices of the `server` blocks in these contexts.
    package func servers(in contexts: [String] = ["http", "stream", "mail"]) -> [Int] {
        blocks.indices.filter {
            blocks[$0].name == "server" && contexts.contains(blocks[$0].parent.map { blocks[$0].name } ?? "")
        }
    }

    /// The certificates of servers and of upstream connections, as they are written.
    package var certificates: [String] {
        (["ssl_certificate_key"] + Self.upstreamKeyDirectives).flatMap { values(of: String($0.dropLast("_key".count))) }
    }

    /// A certificate for each key. NGINX pairs them by their order in a block.
    package var certificatesByKey: [String: String] {
        var pairs: [(String, String)] = []
        for key in ["ssl_certificate_key"] + Self.upstreamKeyDirectives {
            let certificate = String(key.dropLast("_key".count))
            for block in blocks where block.directives[key] != nil || block.directives[certificate] != nil {
                pairs += zip(values(of: key, in: block), values(of: certificate, in: block))
            }
        }
        return Dictionary(pairs) { first, _ in first }
    }

    /// The directives that name a client key for upstream connections.
    package static var upstreamKeyDirectives: [String] {
        ["proxy", "grpc", "uwsgi"].map { $0 + "_ssl_certificate_key" }
    }

    /// Whether it has the block that NGINX requires.
    package var isMain: Bool { blocks.contains { $0.name == "events" } }

    package func resolve(_ path: String) -> String { path.hasPrefix("/") ? path : folder + path }

    /// Returns the indices of the directives that the file adds to the block that includes it.
    private mutating func read(_ path: String, in parent: Int?, depth: Int) throws(Failure) -> [Int] {
        var status = stat()
        let identity = stat(path, &status) == 0 ? [UInt64(status.st_dev), UInt64(status.st_ino)] : []
        if let known = files[identity] { return known }
        files[identity] = []
        guard depth <= Self.maxIncludeDepth else {
            throw Failure(path: path, reason: "includes are nested more than \(Self.maxIncludeDepth) deep")
        }
        let bytes: [UInt8]
        do {
            bytes = try GivenFile(path: path, limit: Self.maxFileBytes).bytes
        } catch {
            throw Failure(path: Redaction.path(path), reason: error.reason)
        }
        guard !bytes.contains(0) else { throw Failure(path: path, reason: "is not a text file in UTF-8") }
        paths.append(path)
        contents[path] = bytes
        var scope: (block: Int?, members: [Int]) = (parent, [])
        var outerScopes: [(block: Int?, members: [Int])] = []
        let parsed = NginxDirective.all(in: bytes, of: path)
        for (index, directive) in parsed.enumerated() {
            let (words, end) = (directive.words, directive.terminator)
            if !words.isEmpty {
                scope.members.append(directives.count)
                directives.append(directive)
            }
            if words.count == 2, words[0] == "include" {
                for file in Self.expand(resolve(words[1])) {
                    scope.members += try read(file, in: scope.block, depth: depth + 1)
                }
            }
            if end == "{" {
                outerScopes.append(scope)
                blocks.append(
                    Block(parent: scope.block, name: directive.name, first: parsed.dropFirst(index + 1).first))
                scope = (blocks.count - 1, [])
            } else if end == "}", let outer = outerScopes.popLast(), let block = scope.block {
                for position in scope.members {
                    let member = directives[position].words
                    blocks[block].members[member[0], default: []].append(position)
                    blocks[block].directives[member[0], default: []].append(Array(member.dropFirst()))
                }
                scope = outer
            }
        }
        var seen: Set<Int> = []
        let members = (outerScopes.first ?? scope).members.filter { seen.insert($0).inserted }
        files[identity] = members
        return members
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
