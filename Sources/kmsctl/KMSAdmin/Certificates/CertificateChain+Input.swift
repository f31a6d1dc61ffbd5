// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSChains
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// Chains from files and from the KMS, with kmsctl's errors.
extension CertificateChain {
    /// The start of a chain file's last line. PEM readers ignore text between blocks.
    private static var notesPrefix: String { "# kmsctl notes: " }

    package init(_ leaf: Certificate, candidates: [Certificate]) throws {
        try self.init(leaf, candidates: candidates, in: ToolContext.get())
    }

    package init(file path: String) throws {
        let remedy = "Provide the certificate chain as PEM."
        let (content, all) = try KeyFileInput.chain(path, remedy: remedy)
        guard let leaf = all.first else {
            throw KeyFileInput.failure(content.lacks("certificate"), path, remedy: remedy)
        }
        try self.init(leaf, candidates: all)
        guard content.privateKeys.isEmpty, var file = try? GivenFile(path: path) else { return }
        readNotes(inFile: file.takeContent().withBytes { Array($0) })
    }

    /// Reads the content of a chain file.
    init(content: [UInt8], from origin: String) throws {
        let remedy = "Publish the chain file there, as PEM."
        do {
            let context: LibraryContext = try ToolContext.get()
            let file: KeyFile = try KeyFile.withCertificates(Secret(content), in: context)
            let all: [Certificate] = try file.ownChain(in: context)
            guard let leaf = all.first else { throw file.lacks("certificate") }
            try self.init(leaf, candidates: all)
        } catch let error as KeyFileError {
            throw CommandFailure(.data, "\(origin) \(error.reason)", remedy: remedy)
        } catch {
            throw CommandFailure(.data, "\(origin): \(CommandFailure(error).message)", remedy: remedy)
        }
        readNotes(inFile: content)
    }

    private mutating func readNotes(inFile bytes: [UInt8]) {
        let line = bytes.split { $0 < 0x20 }.last { $0.starts(with: Self.notesPrefix.utf8) }
        readNotes(
            line.map { String(decoding: $0.dropFirst(Self.notesPrefix.count).filter { $0 > 0x20 }, as: UTF8.self) })
    }

    /// This chain with the file's notes, if kmsctl has written exactly it there. That is much faster than parsing it.
    package func asContent(ofChainFile path: String) -> CertificateChain? {
        guard let bytes = try? GivenFile(path: path).bytes, let pem = try? pem(), bytes.starts(with: pem) else {
            return nil
        }
        let rest: ArraySlice<UInt8> = bytes.dropFirst(pem.count)
        guard rest.starts(with: Self.notesPrefix.utf8) else { return rest.isEmpty ? self : nil }
        var chain: CertificateChain = self
        chain.readNotes(String(decoding: rest.dropFirst(Self.notesPrefix.count).prefix { $0 > 0x20 }, as: UTF8.self))
        return chain
    }

    package func fileContent() throws -> [UInt8] {
        try pem() + (notesText.map { "\(Self.notesPrefix)\($0)\n" } ?? "").utf8
    }

    package init(value: Data?, metadata: [String: String]?, candidates: [Certificate] = []) throws {
        do {
            try self.init(value: value, metadata: metadata, candidates: candidates, in: ToolContext.get())
        } catch {
            throw CommandFailure(
                .refused, "a stored certificate chain is damaged: \(error)",
                remedy: "Store it again with `kmsctl cert import --replace`.")
        }
    }

    /// Warns before an import, which stores the chain only up to a broken link.
    package func noteBrokenLink() throws {
        if let problem = try brokenLink() { Output.note("\(problem). Clients may reject it") }
    }

    /// Identifies the certificate in a message.
    package var summary: String { "serial \(serial), valid until \(Timestamp(seconds: expiry).rfc3339)" }
}

extension CertificateRules {
    package init(acceptsCommonName: Bool = false, clock: @escaping () -> Timestamp = { .now }) throws {
        self.init(in: try ToolContext.get(), acceptsCommonName: acceptsCommonName, clock: clock)
    }

    /// Returns the chain to store in place of `current`, or refuses a downgrade.
    package func admit(_ new: CertificateChain, replacing current: CertificateChain?, allowsDowngrade: Bool) throws
        -> CertificateChain
    {
        var replacement = Replacement(of: current, by: new, rules: self)
        if let notice = replacement.notice { Output.noteOnce(notice) }
        if let problem = replacement.downgrade {
            guard allowsDowngrade else {
                throw CommandFailure(
                    .refused, "\(problem.message); nothing was stored",
                    remedy: "\(problem.remedy) If the change is intended, add --allow-downgrade.")
            }
            Output.noteOnce("allowing a downgrade: \(problem.message)")
        }
        if let record = replacement.chain.notes.site, !record.isFromOwnCA(new), replacement.downgrade == nil,
            !trusts(replacement.chain)
        {
            Output.noteOnce(
                "warning: this machine does not trust the chain from \"\(new.issuerName)\", so clients may reject it."
                    + " Unless that is a private CA, add the intermediate certificates, or use the CA's production server"
            )
        }
        // A server can have a better chain than the KMS, so the decision is recorded in any case.
        if allowsDowngrade { replacement.allowDowngrade() }
        return replacement.chain
    }
}

extension Sobject {
    /// The key's SubjectPublicKeyInfo, in an encoding that does not depend on the KMS.
    package var publicKeyInfo: [UInt8]? {
        pubKey.flatMap { try? PublicKey.normalized(Array($0), in: ToolContext.get()) }
    }

    package var certificate: Certificate? {
        objType == .certificate ? value.flatMap { try? Certificate(der: Array($0), in: ToolContext.get()) } : nil
    }
}

extension CommandFailure {
    package static var keyMismatch: CommandFailure {
        CommandFailure(
            .data, "private key and certificate do not match",
            remedy: "Specify the certificate that was issued for this key, or import it.")
    }
}
