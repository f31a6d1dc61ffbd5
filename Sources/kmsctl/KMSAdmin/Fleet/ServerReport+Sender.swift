// SPDX-License-Identifier: Apache-2.0
import Glibc
import KMSChains
import KMSFleet
import KMSSupport

extension ServerReport {
    /// An empty report of this machine.
    package init(_ role: Role) { self.init(role, host: Self.bounded(Self.hostName), version: ProductVersion.text) }

    package static var hostName: String {
        var name = [CChar](repeating: 0, count: 256)
        _ = gethostname(&name, name.count - 1)
        return String(decoding: name.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}

extension ServerReport.Site {
    package init(key: String, name: String, chain: CertificateChain?, state: String, isFailure: Bool, cause: String?) {
        self.init(key: ServerReport.bounded(key), name: ServerReport.bounded(name), state: state, isFailure: isFailure)
        serial = chain.map { ServerReport.bounded($0.serial) }
        notBefore = chain?.validity.lowerBound
        notAfter = chain?.expiry
        publicKey = chain?.publicKeyDigest
        keyType = chain?.keyKind?.name
        self.cause = cause.map(ServerReport.bounded)
    }
}
