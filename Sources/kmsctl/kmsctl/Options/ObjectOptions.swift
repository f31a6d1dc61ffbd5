import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSModel
import KMSSupport

/// What every new security object takes.
struct ObjectOptions: ParsableArguments {
    @Option(help: "Group to create the object in. Optional if there is only one group or you act as an app.")
    var group: String?

    @Option(
        help: ArgumentHelp(
            "CKA_ID in hexadecimal. A key and its certificate must have the same ID. Default: the SHA-1 of the public"
                + " key; a certificate inherits the ID of its key.",
            valueName: "hex"))
    var id: HexBytes?

    @Option(help: "Description of the object.")
    var description: String?

    /// Warns if --id has given a new private key the ID of another one in its group.
    func noteDuplicateID(of key: Sobject, in kms: any KeyManager) {
        guard id != nil, key.isPrivateKey, let stored = key.customMetadata?[PKCS11Metadata.id] else { return }
        let twins = ((try? kms.inventory()) ?? []).filter {
            $0.isPrivateKey && $0.groupID == key.groupID && $0.pubKey != key.pubKey
                && $0.customMetadata?[PKCS11Metadata.id] == stored
        }
        guard !twins.isEmpty else { return }
        Output.note(
            "warning: \(Output.firstFew(twins.compactMap(\.name))) has the same --id, so a program can sign with the wrong key."
                + " Delete the new key, and create it without --id, which gives it a unique one")
    }

    /// Applies all options but the group.
    func request(_ material: SobjectRequest, name: String) -> SobjectRequest {
        var request = material
        request.name = name
        request.description = description
        request.enabled = true
        if let id {
            request.customMetadata = request.customMetadata ?? [:]
            request.customMetadata?[PKCS11Metadata.id] = PercentCoding.encode(id.bytes)
        }
        return request
    }
}

/// `0a1B` or `0a:1b`.
struct HexBytes: ExpressibleByArgument {
    var bytes: [UInt8]

    init?(argument: String) {
        let digits = argument.utf8.filter { $0 != UInt8(ascii: ":") }
        guard !digits.isEmpty, let bytes = Hex.decode(digits) else { return nil }
        self.bytes = bytes
    }
}
