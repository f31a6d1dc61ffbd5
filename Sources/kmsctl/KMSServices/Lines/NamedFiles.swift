// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSChains
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// The certificates and keys that a program's configuration names. Each file is read once, for all of its sites.
struct NamedFiles {
    /// That of a service's file is known without reading it.
    struct Content {
        let realPath: String
        var chain: CertificateChain?
        var keys: [[UInt8]] = []
    }

    let configuration: ProgramConfiguration
    private(set) var mentions: [EditPlan.Mention] = []
    /// The files in the folders that HAProxy reads whole.
    private(set) var folderEntries: [String] = []
    private(set) var contents: [String: Content] = [:]

    /// The files of the program at the service's own address come first.
    ///
    /// - Parameter prefix: that of the usual paths, such as /etc.
    init(of service: Service, among sockets: [Listener], below prefix: String = "") {
        guard let known = service.known else {
            self.init(roots: [], services: service.root)
            return
        }
        let running = ((service.probe.map { sockets.at($0.address) } ?? []) + service.sockets(among: sockets)).flatMap {
            ProgramConfiguration.files(of: $0.processIDs)
        }
        let usual = service.unit == nil && !running.isEmpty ? [] : known.files.flatMap { Path.matching(prefix + $0) }
        self.init(roots: running + usual, services: service.root)
    }

    /// - Parameter folder: that of all services.
    init(roots: [String], services folder: String) {
        configuration = ProgramConfiguration(roots: roots)
        for line in configuration.lines {
            for (setting, word) in zip([""] + line.words, line.words) where !Self.takesAuthority(setting) {
                guard word.contains("/") || word.contains("."), let path = line.path(word) else { continue }
                mentions.append(EditPlan.Mention(line: line, word: word, setting: setting, path: path, isKey: false))
                if setting == "crt" { folderEntries += Path.matching(path + "/*") }
            }
        }
        let services = folder.realPath + "/"
        for path in (mentions.map(\.path) + folderEntries).unique {
            let real = path.realPath
            contents[path] = real.hasPrefix(services) ? Content(realPath: real) : Self.content(of: real)
        }
        mentions.removeAll { contents[$0.path] == nil }
        folderEntries = folderEntries.unique
    }

    private static func takesAuthority(_ setting: String) -> Bool {
        !setting.contains("/")
            && ["ca-", "cafile", "_ca", "sslca", "chainfile"].contains { setting.lowercased().contains($0) }
    }

    /// Nil for any other file, such as a log or a pipe.
    private static func content(of path: String) -> Content? {
        let status = FileAccess.status(of: path)
        guard status.st_mode & S_IFMT == S_IFREG, status.st_size <= 1 << 20, let text = Secret.content(of: path),
            text.withBytes({ $0.firstRange(of: "-----BEGIN ".utf8) != nil }), let context = try? ToolContext.get()
        else { return nil }
        let keys = (try? KeyFile(text, in: context))?.privateKeys.compactMap { key in
            try? PublicKey.normalized(key.privateKey(in: context).subjectPublicKeyInfo(), in: context)
        }
        return Content(realPath: path, chain: try? CertificateChain(file: path), keys: keys ?? [])
    }
}
