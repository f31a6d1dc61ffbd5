// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSSupport

/// The directives of an nginx.conf and of the files that it includes, in order.
///
/// `nginx -T` would load every key and needs the server's environment, so doctor reads the files itself.
package struct NginxConfiguration {
    package struct Failure: Error {
        package var path: String
        package var reason: String
        /// Whether the file's text is at fault, and not its path or permissions.
        package var isSyntax: Bool
        /// If an included file does not exist, the file that includes it.
        fileprivate var includer: String?

        package var isMissingInclude: Bool { includer != nil }

        package init(path: String, reason: String, isSyntax: Bool = false) {
            self.path = path
            self.reason = reason
            self.isSyntax = isSyntax
        }

        /// - Parameter remedy: the advice for a wrong path or permission.
        package func described(remedy: String) -> CommandFailure {
            CommandFailure(.input, "cannot read \(path): \(reason)", remedy: ownRemedy ?? remedy)
        }

        /// The advice if the configuration itself is at fault.
        private var ownRemedy: String? {
            if let includer { return "Restore that file, or remove its include from \(includer)." }
            return isSyntax ? "Correct that file, and check it with `nginx -t`." : nil
        }
    }

    /// A block, such as `http` or `server`.
    package struct Block {
        fileprivate let parent: Int?
        /// The name of the block of the main context that it is in, or its own.
        fileprivate let outermost: String
        package let name: String
        /// What follows the opening brace.
        package let first: NginxDirective?
        /// The indices of the block's own directives, by name.
        fileprivate var members: [String: [Int]] = [:]
        /// The arguments of the block's own directives, by name.
        package fileprivate(set) var directives: [String: [[String]]] = [:]
    }

    /// A file, under any of its names.
    private struct Source: Hashable {
        let device: UInt64
        let inode: UInt64
        let isTable: Bool
    }

    /// A file in a kind of place. A `server` block inherits other settings in `http` than in `stream`.
    private struct Inclusion: Hashable {
        let source: Source
        let outermostBlock: String?
        let innermostBlock: String?
    }

    /// The directives of a file, including the ends of blocks.
    private typealias Parsed = [NginxDirective]

    package static var defaultPath: String { "/etc/nginx/nginx.conf" }

    /// The one included file that can be missing, because sync writes it.
    package static var challengeFileName: String { "acme-challenge.inc" }

    /// The main file and the files that it includes.
    package private(set) var paths: [String] = []
    package private(set) var contents: [String: [UInt8]] = [:]
    package private(set) var directives: [NginxDirective] = []
    package private(set) var blocks: [Block] = []
    /// The operator's command that controls this NGINX.
    package var command: NginxCommandLine?
    /// The indices of the main context's directives.
    private var main: [Int] = []
    /// Relative paths start here.
    private let folder: String
    private var files: [Source: Parsed] = [:]
    /// The index of each directive, by its file and its end.
    private var indices: [String: [Int: Int]] = [:]
    /// The indices of each file's top-level directives. Following a file once ends an include loop.
    private var inclusions: [Inclusion: [Int]] = [:]

    private static var maxFileBytes: Int { 64 << 20 }
    private static var maxIncludeDepth: Int { 64 }

    package init(path: String) throws(Failure) {
        folder = path.lastIndex(of: "/").map { String(path[...$0]) } ?? ""
        main = try read(path, includedBy: nil, in: nil, depth: 0)
    }

    /// A configuration without directives.
    package init() { folder = "" }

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
    private mutating func read(_ path: String, includedBy includer: String?, in parent: Int?, depth: Int)
        throws(Failure) -> [Int]
    {
        var status = stat()
        guard stat(path, &status) == 0 else {
            let code: CInt = errno
            var failure: Failure = Failure(path: Redaction.path(path), reason: String(cString: strerror(code)))
            if code == ENOENT { failure.includer = includer }
            throw failure
        }
        // A link to /dev/null masks a packaged file.
        if depth > 0, status.st_mode & S_IFMT == S_IFCHR, path.realPath == "/dev/null" { return [] }
        let context = parent.map { blocks[$0] }
        let source = Source(
            device: UInt64(status.st_dev), inode: UInt64(status.st_ino),
            isTable: NginxFile.tables.contains(context?.name ?? ""))
        let inclusion = Inclusion(source: source, outermostBlock: context?.outermost, innermostBlock: context?.name)
        if let known = inclusions[inclusion] { return known }
        inclusions[inclusion] = []
        guard depth <= Self.maxIncludeDepth else {
            throw Failure(path: path, reason: "includes are nested more than \(Self.maxIncludeDepth) deep")
        }
        let file = try parse(path, source)
        var seen: Set<Int> = []
        let members = try addBlocks(of: file, in: parent, depth: depth).filter { seen.insert($0).inserted }
        inclusions[inclusion] = members
        return members
    }

    private mutating func parse(_ path: String, _ source: Source) throws(Failure) -> Parsed {
        if let known = files[source] { return known }
        let bytes: [UInt8]
        do {
            bytes = try GivenFile(path: path, limit: Self.maxFileBytes).bytes
        } catch {
            throw Failure(path: Redaction.path(path), reason: error.reason)
        }
        guard !bytes.contains(0) else { throw Failure(path: path, reason: "is not a text file in UTF-8") }
        let file = NginxFile(bytes, path: path, isTable: source.isTable)
        if let fault = file.fault { throw Failure(path: path, reason: fault, isSyntax: true) }
        if contents.updateValue(bytes, forKey: path) == nil { paths.append(path) }
        files[source] = file.directives
        return file.directives
    }

    /// Returns the indices of the file's top-level directives.
    private mutating func addBlocks(of file: Parsed, in parent: Int?, depth: Int) throws(Failure) -> [Int] {
        var scope: (block: Int?, members: [Int]) = (parent, [])
        var outerScopes: [(block: Int?, members: [Int])] = []
        for (position, directive) in file.enumerated() {
            if !directive.words.isEmpty { scope.members.append(index(of: directive)) }
            switch directive.terminator {
            case .semicolon:
                guard directive.words.count == 2, directive.name == "include" else { continue }
                for included in try Self.includedFiles(resolve(directive.value)) {
                    guard included.fileName != Self.challengeFileName || Path.isTaken(included) else { continue }
                    scope.members += try read(included, includedBy: directive.file, in: scope.block, depth: depth + 1)
                }
            case .openingBrace:
                outerScopes.append(scope)
                blocks.append(
                    Block(
                        parent: scope.block, outermost: scope.block.map { blocks[$0].outermost } ?? directive.name,
                        name: directive.name, first: file.dropFirst(position + 1).first))
                scope = (blocks.count - 1, [])
            case .closingBrace:
                guard let outer = outerScopes.popLast(), let block = scope.block else { continue }
                for index in scope.members {
                    let member = directives[index]
                    blocks[block].members[member.name, default: []].append(index)
                    blocks[block].directives[member.name, default: []].append(Array(member.words.dropFirst()))
                }
                scope = outer
            }
        }
        return scope.members
    }

    /// Adds the directive, unless its file was included before.
    private mutating func index(of directive: NginxDirective) -> Int {
        if let known = indices[directive.file]?[directive.end] { return known }
        indices[directive.file, default: [:]][directive.end] = directives.count
        directives.append(directive)
        return directives.count - 1
    }

    /// A directory that only root can list must not look empty to other users.
    private static func includedFiles(_ pattern: String) throws(Failure) -> [String] {
        guard let files = matches(of: pattern, stopsAt: { _, code in code == EACCES ? 1 : 0 }) else {
            throw Failure(path: pattern, reason: String(cString: strerror(EACCES)))
        }
        return files
    }

    /// As in NGINX, a pattern may match nothing, but a plain path must exist.
    package static func expand(_ pattern: String) -> [String] { matches(of: pattern, stopsAt: nil) ?? [] }

    /// Returns nil if `isFatal` returns 1 for a directory and its error.
    private static func matches(
        of pattern: String, stopsAt isFatal: (@convention(c) (UnsafePointer<CChar>?, CInt) -> CInt)?
    ) -> [String]? {
        guard pattern.contains(where: { "*?[".contains($0) }) else { return [pattern] }
        var matches = glob_t()
        defer { globfree(&matches) }
        let result = glob(pattern, 0, isFatal, &matches)
        guard result == 0 else { return result == GLOB_ABORTED ? nil : [] }
        return (0..<Int(matches.gl_pathc)).compactMap { matches.gl_pathv[$0].map { String(cString: $0) } }
    }
}
