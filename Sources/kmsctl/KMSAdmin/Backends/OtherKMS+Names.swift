// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSChains
import KMSClient
import KMSModel
import KMSSupport

extension OtherKMS {
    package var listsAllKeys: Bool { slot.keys.isEmpty }

    package func name(of key: Sobject) -> String {
        if let first = key.customMetadata?[ContinuedKey.firstKeyAttribute] { return first }
        return backend.administration?.keyName(ofVersion: key.originalName) ?? key.originalName
    }

    package func testImport(_ material: SobjectRequest) throws {
        let specification: KeySpecification = KeySpecification(try request(material, group: nil))
        try administer { try $0.testImport(specification, deadline: deadline) }
    }

    /// It never lists keys, and ignores the setting `keys`.
    package func use(ofName name: String, for chain: CertificateChain) throws -> NameUse {
        try administer { administration -> NameUse in
            var shown: [KeyDescription] = []
            do {
                shown = try backend.keys(named: name, deadline: deadline)
            } catch let error as BackendError {
                if case .unsupportedType? = error.cause { return .otherKey }
                guard error.kind == .notFound || error.cause == .keyDisabled || error.cause == .keyState else {
                    throw error
                }
            }
            if storesChains { shown = try ContinuedKey(name, shown, read: continuation).objects }
            if let key = shown.map({ Sobject($0) }).last(where: chain.isFor) { return .sameKey(key) }
            guard shown.isEmpty else {
                let ids: Set<String> = Set(shown.map(\.id.text))
                let states = try administration.versionStates(of: name, deadline: deadline)
                return states.contains { !$0.isEnabled && !ids.contains($0.id) } ? .disabledKey : .otherKey
            }
            guard try administration.wholeKey(named: name, deadline: deadline) == nil else { return .disabledKey }
            return try administration.isReserved(name: name, deadline: deadline) ? .otherKey : .free
        }
    }
}
