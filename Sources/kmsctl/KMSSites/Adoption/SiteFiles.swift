// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSNginx
import KMSRenewal
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// The new files and the edits for the sites of a plan.
struct SiteFiles {
    private(set) var editor: ConfigurationEditor
    /// The content of each new file, by path.
    private(set) var contents: [String: [UInt8]] = [:]
    /// A key file and a certificate of each site, for a test before any edit.
    private(set) var pairs: [(key: String, certificate: String)] = []

    /// Nil if no site needs it.
    private(set) var snippet: ChallengeSnippet?

    private let nginx: LocalNginx
    let challenge: HTTPChallenge
    private let renewer: RenewerRecord?
    private let earlier: EditIndex
    private var edited: Set<NginxDirective> = []
    private var digests: [String: String?] = [:]

    init(_ nginx: LocalNginx, _ list: SiteList, stateDirectory: String? = nil, renewer: RenewerRecord? = nil) {
        self.renewer = renewer
        self.nginx = nginx
        challenge = HTTPChallenge(nginx, stateDirectory: stateDirectory)
        earlier = EditIndex(list.sites, nginx)
        editor = ConfigurationEditor(nginx.configuration.contents)
    }

    /// Records files and edits in the item's site, and returns a line for each edit.
    mutating func add(_ item: inout AdoptionPlan.Item, reference: String, rules: CertificateRules) throws -> [String] {
        let keyFile = item.isCombined ? item.site.combinedFile : item.site.keyFile
        // Sync would leave out an expired cross-certificate, and reload for that.
        let chain = Replacement(of: nil, by: item.chain, rules: rules).chain
        var new = [keyFile: Array(reference.utf8) + (item.isCombined ? try chain.pem() : [])]
        if item.site.renewal != nil {
            // Other servers take the file's name for the key's.
            var named = chain
            if item.site.key != item.site.name { named.setKeyName(item.site.key) }
            new[item.site.chainFile] = try named.fileContent()
        }
        var lines: [String?] = []
        var certificateFile = keyFile
        for (use, pair) in item.members {
            if !item.isCombined {
                let isCopied = nginx.owns(pair.certificate.value)
                let copy = "\(item.site.name).\(pair.chain.fingerprint.prefix(8)).crt"
                certificateFile = isCopied ? pair.certificate.value.fileName : copy
                new[certificateFile] = try pair.chain.pem()
            }
            lines.append(try point(use.directive, to: keyFile, &item.site))
            lines.append(try point(pair.certificate, to: certificateFile, &item.site))
        }
        // An existing file may have a renewed certificate.
        for (name, content) in new where isReplaceable(path(name), by: chain) { contents[path(name)] = content }
        let installed = item.isCombined && item.site.renewal == nil ? try? CertificateChain(file: path(keyFile)) : nil
        if item.followed != nil {
            contents[path(keyFile)] = new[keyFile]
        } else if let installed, chain.supersedes(installed) {
            contents[path(keyFile)] = new[keyFile]
            item.site.certificate = chain.fingerprint
        }
        item.site.files = (item.site.files + new.keys.sorted()).unique
        pairs.append((path(keyFile), path(certificateFile)))
        return (lines.compactMap(\.self) + includeChallenges(of: item)).unique
    }

    /// Whether the file is missing, or lacks intermediates that a further block has brought.
    private func isReplaceable(_ file: String, by chain: CertificateChain) -> Bool {
        guard PrivateFile.exists(file) else { return true }
        guard let old = try? CertificateChain(file: file) else { return false }
        return old.leaf.der == chain.leaf.der && Set(old.der).isStrictSubset(of: chain.der)
    }

    private mutating func includeChallenges(of item: AdoptionPlan.Item) -> [String] {
        let ownPort = item.site.renewal?.httpPort
        let renewerPort = item.renewal.record?.usesHTTPChallenge == true ? renewer?.httpPort : nil
        guard let port = ownPort ?? renewerPort else { return [] }
        let hasWebroot = ownPort != nil || (snippet ?? challenge.installed).webroot != nil
        if snippet == nil || hasWebroot != (snippet?.webroot != nil) {
            snippet = challenge.snippet(withWebroot: hasWebroot, renewers: renewer.map { [$0] })
        }
        let own = challenge.tlsServers(with: item.members.map(\.use))
        return challenge.addIncludes(to: challenge.receivers(of: item.site.hosts, port: port, own: own), &editor)
    }

    /// NGINX takes `load_module` only before its blocks.
    mutating func addLine(of loader: LoaderSetup?) { loader?.addLine(with: &editor) }

    private func path(_ name: String) -> String { nginx.file(name) }

    @discardableResult
    mutating func point(_ directive: NginxDirective, to name: String, _ site: inout SiteList.Entry) throws
        -> String?
    {
        let engine = EngineKey(directive.value)?.title
        let source = engine ?? nginx.configuration.resolve(directive.value)
        guard source != path(name), edited.insert(directive).inserted else { return nil }
        // If the directive names one of kmsctl's files, an undo still restores the operator's own.
        let first = earlier.edit(of: directive)
        var edit = SiteList.Edit(
            file: directive.file.realPath, directive: directive.name, ordinal: directive.ordinal, target: name,
            original: first?.original ?? editor.argument(of: directive), source: first?.source ?? source,
            digest: try first?.digest ?? digest(ofKeyFile: source))
        if !edit.isOfKey {
            edit.certificateDigest = first == nil ? SiteList.Edit.digest(ofFile: source) : first?.certificateDigest
        }
        site.edits.append(edit)
        editor.setArgument(of: directive, to: NginxDirective.quoted(path(name)))
        return "\(directive.file): \(directive.name) \(engine ?? directive.value) -> \(path(name))"
    }

    private mutating func digest(ofKeyFile path: String) throws -> String? {
        if let known = digests[path] { return known }
        let digest = try SiteList.Edit.digest(ofKeyFile: path)
        digests[path] = digest
        return digest
    }

}

/// Finds the edit that made a directive name one of kmsctl's files.
struct EditIndex {
    private let nginx: LocalNginx
    private var edits: [[String]: SiteList.Edit] = [:]

    init(_ sites: [SiteList.Entry], _ nginx: LocalNginx) {
        self.nginx = nginx
        for edit in sites.flatMap(\.edits) {
            let place = [nginx.file(edit.target), edit.directive, edit.file, "\(edit.ordinal)"]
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
