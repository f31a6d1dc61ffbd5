// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSModel

/// Lets a command that creates an object be repeated.
struct ExistingOption: ParsableArguments {
    @Flag(help: "Succeed without a change if an object of this name exists, and matches the other options.")
    var ifNotExists: Bool = false

    /// The existing object that makes the creation unnecessary.
    ///
    /// - Parameters:
    ///   - find: throws `notFound` if there is none.
    ///   - matches: whether each named property is as requested.
    func object<Object>(
        _ kind: String, _ name: String, find: () throws -> Object,
        matches: (Object) throws -> KeyValuePairs<String, Bool>
    ) throws -> Object? {
        guard ifNotExists else { return nil }
        let found: Object
        do {
            found = try find()
        } catch let failure as CommandFailure where failure.code == .notFound {
            return nil
        }
        let differences: [String] = try matches(found).filter { !$0.value }.map(\.key)
        guard differences.isEmpty else {
            throw CommandFailure(
                .refused, "the \(kind) \"\(name)\" already exists, and differs in: \(Output.firstFew(differences))",
                cause: .refusal(.nameTaken), remedy: "Choose another name, or specify what it has.")
        }
        return found
    }

    /// The existing key that has the request's properties.
    ///
    /// - Parameter publicKey: of a key to import.
    func key(_ request: SobjectRequest, group: String?, publicKey: [UInt8]? = nil, in kms: any KeyManager) throws
        -> Sobject?
    {
        let name: String = request.name ?? ""
        return try object("key", name, find: { try kms.key(name) }) { key in
            guard publicKey?.isEmpty != true else {
                throw CommandFailure(
                    .refused, "the key \"\(name)\" already exists, and this OpenSSL cannot compare it with the file",
                    cause: .refusal(.nameTaken), remedy: "Run this command with OpenSSL 3.5 or newer.")
            }
            let view: KeyView = kms.view(key)
            let wanted: Set<KeyOperation> = request.keyOps?.values ?? []
            // A KMS without groups derives the operations from the key's type.
            let hasOperations: Bool =
                key.groupID == nil
                ? key.keyOps.contains(.export) == wanted.contains(.export) : key.keyOps.values == wanted
            let hasSize: Bool = request.keySize == nil || request.keySize == key.keySize
            let hasCurve: Bool =
                key.ellipticCurve == request.ellipticCurve
                || (request.ellipticCurve == nil && key.ellipticCurve?.family == .weierstrass)
            let id: String? = request.customMetadata?[PKCS11Metadata.id]
            let scheme = request.rsa?.binding?.scheme
            let isInGroup: Bool = group == nil || group == view.group || group?.lowercased() == key.groupID
            return [
                "type": key.objType == request.objType && hasCurve && hasSize,
                "value": publicKey == nil || publicKey == key.publicKeyInfo,
                "operations": hasOperations,
                "state": key.isUsable,
                "group": isInGroup,
                "ID": id == nil || id == key.customMetadata?[PKCS11Metadata.id],
                "padding": scheme == nil || scheme == key.rsa?.binding?.scheme,
                "description": request.description == nil || request.description == key.description,
            ]
        }
    }
}
