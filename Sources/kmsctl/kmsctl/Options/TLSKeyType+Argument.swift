// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import KMSChains
import KMSModel
import OpenSSLCrypto

extension TLSKeyType: WordArgument {
    /// Fails if this machine's OpenSSL lacks the algorithm.
    func checked() throws -> TLSKeyType {
        guard case .seeded(let set) = kind, let obstacle = try set.obstacle(in: ToolContext.get()) else { return self }
        throw CommandFailure(.input, obstacle, remedy: CertificateRules.newerOpenSSL)
    }
}
