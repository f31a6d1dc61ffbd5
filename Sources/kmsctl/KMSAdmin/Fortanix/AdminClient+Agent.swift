import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport

/// In Fortanix DSM and kmsd each key and each certificate has a name of its own.
extension AdminClient {
    package func servedObject(_ name: String) throws -> Sobject { try key(name) }

    package func certificateObjects(_ name: String) throws -> [Sobject] { [try usableObject(name)] }

    package func allCertificates() throws -> [Sobject] {
        try all(Sobject.self, where: [("obj_type", ObjectType.certificate.rawValue)])
    }

    package var remedies: Remedies { Configuration.Slot().remedies }

    package var chainRemedy: String {
        "import the intermediate certificate and specify it with --chain (chain in the hosts file)"
    }

    package func sees(group: String?) throws -> Bool {
        let filter = group.map { "group_id=\(Self.escaped($0))&" } ?? ""
        let objects = try get(
            "/crypto/v1/keys?\(filter)limit=1&offset=0", doing: "listing the keys", as: [Sobject].self)
        return objects.contains { group == nil || $0.groupID == group }
    }

    /// Key material. Our copies of it are zeroed, but for those that the JSON decoder makes.
    package func export(_ descriptor: SobjectDescriptor) throws -> Secret {
        let doing = "exporting the key"
        var answer = try sendRaw(
            .post, "/crypto/v1/keys/export", body: Array(try JSONEncoder().encode(descriptor)), doing: doing)
        defer { answer.withUnsafeMutableBytes { Secret.wipe($0) } }
        var data = Data(answer)
        defer { data.withUnsafeMutableBytes { Secret.wipe($0) } }
        guard var value = (try? JSONDecoder().decode(Sobject.self, from: data))?.value else {
            throw CommandFailure.unintelligible(doing, target)
        }
        defer { value.withUnsafeMutableBytes { Secret.wipe($0) } }
        return value.withUnsafeBytes { Secret($0) }
    }
}
