// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSChains
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// The CAs of one KMS. A CA is a key and its stored certificate.
///
/// A cloud stores no certificate, so there it is in a file of this machine, beside the label of the key's slot.
package struct AuthorityStore {
    private struct File: Codable {
        let slot: String
        let certificates: [Data]

    }

    private let kms: any KeyManager
    private let folder: String
    private let options: ConnectionOptions

    /// - Parameter state: the directory of this machine's renewers.
    package init(_ kms: any KeyManager, state: String, _ options: ConnectionOptions) {
        self.kms = kms
        self.options = options
        folder = state + "/authorities"
    }

    package func names() throws -> [String] {
        guard kms.storesChains else {
            let files = Path.isTaken(folder) ? try GivenFile.names(inFolder: folder) : []
            return files.filter { $0.hasSuffix(".json") }.map { String($0.dropLast(".json".count)) }.sorted()
        }
        guard kms.hasPagedInventory else { return try kms.authorityGroups().filter { try find($0) != nil } }
        return try GroupContents(kms).authorities.map(\.key).sorted()
    }

    package func get(_ name: String) throws -> Authority {
        if let authority = try find(name) { return authority }
        throw CommandFailure(
            .notFound, "there is no CA \"\(name)\" with a certificate",
            remedy: "See `kmsctl ca list`. `kmsctl ca create` creates one.")
    }

    package func find(_ name: String) throws -> Authority? {
        guard kms.storesChains else {
            guard let file = try file(of: name) else { return nil }
            let own = try session(of: name)
            return try Authority(name, key: own.signingKey(name), among: parsed(file.certificates), own)
        }
        return try kms.inGroup(ofAuthority: name) {
            guard try kms.existing(name) != nil, let chain = try kms.chain(ofKey: name) else { return nil }
            guard chain.notes.authority != nil || chain.leaf.isAuthority else { return nil }
            let certificates = try parsed(chain.notes.authority ?? chain.givenDER.map { Data($0) })
            // After `key rotate`, the certificate is still that of an earlier version.
            let key = try kms.version(ofKey: name, for: chain) ?? kms.key(name)
            return try Authority(name, key: kms.signingKey(key.name ?? name), among: certificates, kms)
        }
    }

    /// The key that has the CA's name, if it is in the CA's group.
    package func key(of name: String) throws -> Sobject? {
        try kms.inGroup(ofAuthority: name) {
            guard try kms.hasPagedInventory || !kms.storesChains || kms.authorityGroups().contains(name),
                let key = try session(of: name).existing(name)
            else { return nil }
            guard try !kms.storesChains || kms.authorityGroups().contains(name),
                !kms.hasPagedInventory || kms.view(key).group == name
            else {
                throw CommandFailure(
                    .refused, "the key \"\(name)\" exists outside a CA's own group", remedy: "Choose another name.")
            }
            return key
        }
    }

    /// Generates the CA's key in a group of its own, or imports it if `material` has a value.
    package func createKey(of name: String, _ material: SobjectRequest) throws -> Sobject {
        if !kms.storesChains { try PrivateFile.makeFolder(of: path(of: name)) }
        var request = material
        request.name = name
        request.keyOps = [.sign, .verify]
        request.groupID = try kms.prepareGroup(ofAuthority: name)
        return try kms.inGroup(ofAuthority: name) {
            try request.value == nil ? kms.generate(request) : kms.create(request)
        }
    }

    /// Stores a new self-signed certificate.
    package func certify(_ name: String, key: Sobject, subject: [NameAttribute], lifetime: Int64) throws -> Authority {
        let context = try ToolContext.get()
        let draft = try CertificateDraft(
            ofAuthority: PublicKey(subjectPublicKeyInfo: key.publicKeyInfo ?? [], in: context), subject: subject,
            validity: Self.validity(lifetime), in: context)
        return try selfSign(draft, of: name, key: key)
    }

    package func renew(root: Authority, lifetime: Int64) throws -> Authority {
        let draft = try CertificateDraft(
            renewing: root.certificate, validity: Self.validity(lifetime), in: ToolContext.get())
        return try selfSign(draft, of: root.name, key: root.key)
    }

    private static func validity(_ lifetime: Int64) -> ClosedRange<Int64> {
        let now = Timestamp.now.seconds
        // A client's clock may be slow.
        return now - min(3_600, lifetime / 10)...now + lifetime
    }

    private func selfSign(_ draft: CertificateDraft, of name: String, key: Sobject) throws -> Authority {
        try store([signing(as: name, key) { try $0.sign(draft, with: key, issuer: nil) }], of: name, key: key)
    }

    /// The CSR with which another CA makes this one an intermediate.
    package func request(of name: String, key: Sobject, subject: [NameAttribute]) throws -> String {
        try signing(as: name, key) { kms in
            try kms.withPublicKey(of: key) { publicKey, context in
                try SigningRequest.pem(
                    ofAuthority: subject, key: publicKey, rsa: key.rsa?.binding?.signingAlgorithm, in: context
                ) { try kms.sign($0, with: $1, key: key) }
            }
        }
    }

    package func store(_ candidates: [Certificate], of name: String, key: Sobject) throws
        -> Authority
    {
        let authority = try Authority(name, key: key, among: candidates, kms)
        let certificates = authority.certificates.map(\.der)
        guard let objectName = kms.certificateName(ofKey: name) else {
            let slot = try file(of: name)?.slot ?? options.target(for: .servers).slot.label
            let file = File(slot: slot, certificates: certificates.map { Data($0) })
            try PrivateFile.makeFolder(of: path(of: name))
            try PrivateFile.replace(path(of: name), with: Array(JSONEncoder().encode(file)), mode: 0o600)
            return authority
        }
        var request = try CertificateChain(authority.certificate, candidates: []).material()
        request.customMetadata = ChainMetadata.fields(issuers: Array(certificates.dropFirst()))
        if !kms.hasPagedInventory {
            // Transit refuses a CA's certificate as that of a key.
            var carrier = try CertificateChain.placeholder(
                for: key.publicKeyInfo ?? [], names: [], rules: CertificateRules())
            carrier.notes.authority = certificates.map { Data($0) }
            request = carrier.material()
        }
        request.name = objectName
        request.groupID = key.groupID
        _ = try kms.inGroup(ofAuthority: name) { try kms.store(certificate: request, replacing: true) }
        return authority
    }

    /// In a cloud, an existing CA can be in another slot than the command's.
    private func session(of name: String) throws -> any KeyManager {
        guard !kms.storesChains, let file = try file(of: name) else { return kms }
        return try options.withoutOverrides.asModule(slot: file.slot).connect(for: .module)
    }

    /// DSM lets no administrator sign, so there an app exists for the moment.
    private func signing<Value>(as name: String, _ key: Sobject, _ body: (any KeyManager) throws -> Value) throws
        -> Value
    {
        guard let client = kms as? AdminClient, try !client.isKmsd(), let group = key.groupID else {
            return try kms.inGroup(ofAuthority: name) { try body(session(of: name)) }
        }
        return try Interruption.deferring {
            let app = try client.createApp(
                "\(name)-\(UUID().uuidString.prefix(8))", type: "default", grant: [group: ["SIGN"]])
            let result = Result {
                try SavedConnection(client.target.slot).target(
                    key: client.apiKey(of: app), proxy: client.target.slot.proxy
                )
                .connect(options).closing(body)
            }
            try client.delete(app)
            return try result.get()
        }
    }

    private func path(of name: String) -> String { "\(folder)/\(name).json" }

    private func file(of name: String) throws -> File? {
        let path = path(of: name)
        guard HostName.keyName(for: name) == name, Path.isTaken(path) else { return nil }
        guard
            let file = try? JSONDecoder().decode(
                File.self, from: Data(InputFile.text(path, what: "the CA's certificate")))
        else {
            throw CommandFailure(
                .input, "\(path) cannot be read",
                remedy:
                    "Restore it, or delete it and run `kmsctl ca import \(name) --file FILE` with the CA's certificate."
            )
        }
        return file
    }

    private func parsed(_ certificates: [Data]) throws -> [Certificate] {
        try certificates.map { try Certificate(der: Array($0), in: ToolContext.get()) }
    }
}
