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

    /// A program that selects a key by an ID that two have in one group would never get the new one.
    func refuseDuplicateID(of request: SobjectRequest, publicKey: [UInt8]? = nil, in kms: any KeyManager) throws {
        guard let id else { return }
        let holders = try kms.inventory().filter {
            $0.chosenID == id.bytes && $0.groupID == request.groupID ?? $0.groupID && $0.name != request.name
                && (publicKey == nil || $0.publicKeyInfo != publicKey)
        }
        guard !holders.isEmpty else { return }
        throw CommandFailure(
            .refused, "this --id belongs to \(Output.firstFew(holders.compactMap(\.name))), so nothing was created",
            remedy: "Choose another one, or omit --id.")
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
