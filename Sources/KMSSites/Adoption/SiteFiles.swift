// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSNginx
import KMSSupport
import OpenSSLCrypto

/// The new files and the edits for the sites of a plan.
struct SiteFiles {
    private(set) var editor: ConfigurationEditor
    /// The content of each new file, by path.
    private(set) var contents: [String: [UInt8]] = [:]
    /// A key file and a certificate of each site, for a test before any edit.
    private(set) var pairs: [(key: String, certificate: String)] = []

    private let nginx: LocalNginx
    private let challenge: HTTPChallenge
    private let earlier: EditIndex
    private var edited: Set<NginxDirective> = []
    private var digests: [String: String?] = [:]

    init(_ nginx: LocalNginx, _ list: SiteList) {
        (self.nginx, challenge, earlier) = (nginx, HTTPChallenge(nginx), EditIndex(list.sites, nginx))
        editor = ConfigurationEditor(nginx.configuration.contents)
    }

    /// Records files and edits in the item's site, and returns a line for each edit.
    mutating func add(_ item: inout AdoptionPlan.Item, reference: String) throws -> [String] {
        let isCombined = item.site.hasCombinedFile
        let keyFile = item.site.keyFile
        let chain = isCombined ? try item.members[0].pair.chain.pem() : []
        var new = [keyFile: Array(reference.utf8) + chain]
        if item.site.renewal != nil { new[item.site.chainFile] = chain }
        var lines: [String?] = []
        for (use, pair) in item.members {
            lines.append(try point(use.directive, to: keyFile, &item.site))
            let source = nginx.configuration.resolve(pair.certificate.value)
            if isCombined {
                lines.append(try point(pair.certificate, to: keyFile, &item.site))
            } else if try digest(ofKeyFile: source) != nil {
                // NGINX must stop using this file, so that the key in it can be deleted.
                let name = "\(item.site.name).\(pair.chain.fingerprint.prefix(8)).crt"
                new[name] = try KeyFileInput.authorities(source)
                lines.append(try point(pair.certificate, to: name, &item.site))
            }
        }
        // An existing file may have a renewed certificate.
        for (name, content) in new where !PrivateFile.exists(path(name)) { contents[path(name)] = content }
        item.site.files = (item.site.files + new.keys.sorted()).unique
        pairs.append((path(keyFile), isCombined ? path(keyFile) : item.members[0].pair.certificate.value))
        if item.site.renewal?.httpPort != nil { contents[challenge.file] = Array(challenge.snippet.utf8) }
        for server in challenge.servers(for: item.site).sorted() where !challenge.isIncluded(in: server) {
            guard let first = nginx.configuration.blocks[server].first else { continue }
            editor.insert(challenge.directive, before: first)
            lines.append("\(first.file): add \(challenge.directive)")
        }
        return lines.compactMap(\.self).unique
    }

    /// Points the blocks of a site that has only a key reference at one file with reference and chain.
    ///
    /// - Parameter content: nil if that file is current.
    mutating func combine(_ site: Site, _ entry: inout SiteList.Entry, in blocks: [NginxSite], content: [UInt8]?) throws
    {
        let configuration = nginx.configuration
        func lines(_ name: String, of block: NginxSite, with file: String) -> [NginxDirective] {
            configuration.directives(name, in: configuration.blocks[block.block]).filter {
                configuration.resolve($0.value).realPath == file
            }
        }
        let keyLines = blocks.map { lines("ssl_certificate_key", of: $0, with: site.keyFile) }
        guard !keyLines.contains(where: \.isEmpty) else {
            throw CommandFailure(
                .input,
                "a server block uses \(site.certificateFile) without the key reference, and would keep the old certificate",
                remedy: "Run `kmsctl nginx adopt` for that block.")
        }
        let name = entry.combinedFile
        try Deployment.checkContent(of: path(name))
        for line in keyLines.joined() + blocks.flatMap({ lines("ssl_certificate", of: $0, with: site.certificateFile) })
        {
            _ = try point(line, to: name, &entry)
        }
        entry.files = (entry.files + [name]).unique
        contents[path(name)] = content
    }

    private func path(_ name: String) -> String { nginx.file(name) }

    private mutating func point(_ directive: NginxDirective, to name: String, _ site: inout SiteList.Entry) throws
        -> String?
    {
        let source = nginx.configuration.resolve(directive.value)
        guard source != path(name), edited.insert(directive).inserted else { return nil }
        // If the directive names one of kmsctl's files, an undo still restores the operator's own.
        let first = earlier.edit(of: directive)
        site.edits.append(
            SiteList.Edit(
                file: directive.file.realPath, directive: directive.name, ordinal: directive.ordinal, target: name,
                original: first?.original ?? editor.argument(of: directive), source: first?.source ?? source,
                digest: try first?.digest ?? digest(ofKeyFile: source)))
        editor.setArgument(of: directive, to: NginxDirective.quoted(path(name)))
        return "\(directive.file): \(directive.name) \(directive.value) -> \(path(name))"
    }

    private mutating func digest(ofKeyFile path: String) throws -> String? {
        if let known = digests[path] { return known }
        let digest = try Self.digest(ofKeyFile: path)
        digests[path] = digest
        return digest
    }

    /// Returns nil if the file has no private key.
    static func digest(ofKeyFile path: String) throws -> String? {
        guard KeyFileKind.isIrreplaceable(path), var file = try? GivenFile(path: path) else { return nil }
        defer { file.bytes.withUnsafeMutableBytes { Secret.wipe($0) } }
        return try file.bytes.sha256
    }
}

/// Finds the edit that made a directive name one of kmsctl's files.
struct EditIndex {
    private let nginx: LocalNginx
    private var edits: [[String]: SiteList.Edit] = [:]

    init(_ sites: [SiteList.Entry], _ nginx: LocalNginx) {
        self.nginx = nginx
        for edit in sites.flatMap(\.edits) {
            let place = ["\(nginx.directory)/\(edit.target)", edit.directive, edit.file, "\(edit.ordinal)"]
            for length in 2...4 { edits[Array(place.prefix(length))] = edit }
        }
    }

    /// The operator may have moved or copied the directive, so the closest match is used.
    func edit(of directive: NginxDirective) -> SiteList.Edit? {
        guard directive.name.hasPrefix("ssl_certificate") else { return nil }
        let place = [
            nginx.configuration.resolve(directive.value).realPath, directive.name, directive.file.realPath,
            "\(directive.ordinal)",
        ]
        return [4, 3, 2].compactMap { edits[Array(place.prefix($0))] }.first
    }
}
