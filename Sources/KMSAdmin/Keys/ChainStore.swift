// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSModel
import OpenSSLCrypto

/// Where a key's current chain is: in the KMS, or in a file.
package struct ChainStore {
    package let chainFile: String?

    package init(file: String?) { chainFile = file }

    package func read(_ key: String, _ kms: any KeyManager) throws -> CertificateChain? {
        if let chainFile { return PrivateFile.exists(chainFile) ? try CertificateChain(file: chainFile) : nil }
        guard kms.certificateName(ofKey: key) != nil else {
            throw CommandFailure(.input, "kmsctl stores no certificates in this KMS", remedy: "Specify --chain-file.")
        }
        return try kms.chain(ofKey: key)
    }

    /// Fails before a certificate is ordered if it could not be written.
    func checkWritable() throws {
        guard let chainFile else { return }
        try PrivateFile.checkPlace(chainFile)
        try PrivateFile.checkContent(of: chainFile, isOnly: "a certificate chain", labels: ["CERTIFICATE"])
    }

    package func write(_ chain: CertificateChain, name: String, key: Sobject, _ kms: any KeyManager) throws {
        if let chainFile { return try PrivateFile.write(try chain.pem(), to: chainFile, mode: 0o644) }
        var request = try chain.material()
        request.name = kms.certificateName(ofKey: name)
        request.groupID = key.groupID
        // The next renewal replaces it.
        request.keyOps = [.verify, .appManageable]
        _ = try kms.store(certificate: request, replacing: true)
    }
}
