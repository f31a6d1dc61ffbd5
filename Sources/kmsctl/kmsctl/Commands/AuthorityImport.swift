// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSModel
import OpenSSLCrypto

struct AuthorityImport: ParsableCommand {
    static var configuration: CommandConfiguration {
        CommandConfiguration(
            commandName: "import", abstract: "Import an existing CA, or a new certificate of one that is in the KMS.",
            discussion: "Include the certificates of its issuers, up to the root.")
    }

    @OptionGroup var authority: AuthorityOptions
    @Option(help: ArgumentHelp("Its certificates, and perhaps its key, as PEM or PFX.", valueName: "file"))
    var file: String
    @Option(help: ArgumentHelp("Its private key, if that has a file of its own.", valueName: "file"))
    var keyFile: String?
    @Option(help: ArgumentHelp("File with the passphrase of an encrypted key or PFX file.", valueName: "file"))
    var passphraseFile: String?

    func validate() throws { try authority.validateNewName() }

    func run() throws {
        try Self.refuseRepeated("--file", remedy: "Join the certificates in one file.")
        try authority.checkPlace()
        let content = try read(file, "the CA's certificate")
        let certificates = try content.certificates.map { try Certificate(der: $0, in: ToolContext.get()) }
        guard !certificates.isEmpty else { throw KeyFileInput.failure(content.lacks("certificate"), file) }
        let keyContent = try keyFile.map { try read($0, "the CA's key") } ?? content
        let hasKey = keyFile != nil || !content.privateKeys.isEmpty
        let given = hasKey ? try ImportedKey(keyContent, path: keyFile ?? file) : nil
        try authority.withStore { store, name in
            let old = try store.key(of: name)
            guard let publicKey = old?.publicKeyInfo ?? given?.publicKeyInfo, old != nil || given?.isPrivate == true
            else {
                throw CommandFailure(.input, "the KMS has no key of the CA \"\(name)\"", remedy: "Add --key-file.")
            }
            guard given == nil || given?.publicKeyInfo == publicKey else {
                throw CommandFailure(.refused, "the CA \"\(name)\" has another key", remedy: "Choose another name.")
            }
            let path = try Authority.path(of: publicKey, among: certificates)
            let current = old == nil ? nil : try store.find(name)
            try check(path, replacing: current)
            try authority.checkOutput(for: path)
            if let current, current.certificates.map(\.der) == path.map(\.der) {
                return try authority.show(current, isChanged: false)
            }
            let key = try old ?? store.createKey(of: name, given?.material ?? SobjectRequest())
            try authority.show(store.store(path, of: name, key: key), isChanged: true)
            if old == nil { Output.note("the key was imported. Delete \(keyFile ?? file) once the KMS has a backup") }
        }
    }

    private func read(_ path: String, _ what: String) throws -> KeyFile {
        var content = try KeyFileInput.read(path, what: what, remedy: "Provide it as PEM, DER or PFX.")
        if content.privateKeys.isEmpty, content.isLocked {
            try KeyFileInput.unlock(&content, path, passphraseFile: passphraseFile)
        }
        return content
    }

    /// Refuses certificates with which the CA's clients would reject the sites.
    private func check(_ path: [Certificate], replacing current: Authority?) throws {
        let context = try ToolContext.get()
        guard let own = path.first, let top = path.last, top.isSelfSigned(in: context) else {
            throw CommandFailure(
                .data, "\(file) lacks the root of the CA",
                remedy: "Append the certificates of its issuers to that file.")
        }
        for (certificate, issuer) in zip(path, path.dropFirst())
        where try !certificate.isIssued(by: issuer, in: context) {
            throw CommandFailure(.data, "the chain in \(file) is broken", remedy: "Get it from its issuer again.")
        }
        guard try path.allSatisfy({ try $0.validity(in: context).contains(Timestamp.now.seconds) }) else {
            throw CommandFailure(
                .data, "a certificate in \(file) is not valid now", remedy: "Check its dates, and the clock.")
        }
        guard let current else { return }

        let keepsAnchor = path.contains { $0.subjectPublicKeyInfo == current.root.subjectPublicKeyInfo }
        guard try keepsAnchor && own.subjectText(in: context) == current.subject else {
            throw CommandFailure(
                .refused, "the CA's clients would reject a chain with this subject or root",
                remedy: "Keep \"\(current.subject)\" and its root, or import the CA under another name.")
        }
    }
}
