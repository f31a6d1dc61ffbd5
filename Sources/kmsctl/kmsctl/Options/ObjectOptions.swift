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

    /// A program that selects a private key by an ID that two have in one group can sign with the wrong one.
    func refuseDuplicateID(of request: SobjectRequest, publicKey: [UInt8]? = nil, in kms: any KeyManager) throws {
        guard id != nil, request.objType?.isAsymmetric == true, let stored = request.customMetadata?[PKCS11Metadata.id]
        else { return }
        let twins = try kms.inventory().filter {
            $0.isPrivateKey && $0.groupID == request.groupID ?? $0.groupID && $0.publicKeyInfo != publicKey
                && $0.customMetadata?[PKCS11Metadata.id] == stored && $0.name != request.name
        }
        guard !twins.isEmpty else { return }
        throw CommandFailure(
            .refused, "\(Output.firstFew(twins.compactMap(\.name))) has the same --id, so nothing was created",
            remedy: "Omit --id, which gives the key a unique one.")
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
