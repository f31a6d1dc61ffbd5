// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import FoundationEssentials
internal import KMSBackend
internal import KMSModel
internal import KMSSupport

extension FortanixDSM {
    /// Hides the ID and the label that a rotation has passed on, so that both select only the current key.
    ///
    /// kmsd removes them from the replaced key. DSM's API only says that the new key gets the old key's metadata. A name
    /// that a user has given to a replaced key stays, because no current key has it.
    ///
    /// - Parameter response: the objects that came with `sobject`. They usually include its replacement.
    func withoutInheritedNames(
        _ sobject: Sobject, among response: [FortanixKeyList.Entry] = [], deadline: Deadline
    ) throws(BackendError) -> Sobject {
        guard sobject.links?.replacement != nil, sobject.objType != .certificate else { return sobject }
        var result = sobject
        for (name, parameter) in [(PKCS11Metadata.id, "pkcs11_id"), (PKCS11Metadata.label, "pkcs11_label")] {
            guard let text = sobject.customMetadata?[name] else { continue }
            func isCurrentHolder(_ entry: FortanixKeyList.Entry) -> Bool {
                guard case .readable(let other) = entry else { return false }
                return other.links?.replacement == nil && other.links?.replaced != nil
                    && other.objType != .certificate && other.customMetadata?[name] == text
            }
            var isInherited = response.contains(where: isCurrentHolder)
            if !isInherited {
                let bytes = PercentCoding.decode(text) ?? Array(text.utf8)
                let value = name == PKCS11Metadata.id ? Array(Data(bytes).base64EncodedString().utf8) : bytes
                let holders = try entries("&\(parameter)=" + PercentCoding.encode(value), page: nil, deadline: deadline)
                isInherited = holders.contains(where: isCurrentHolder)
            }
            if isInherited { result.customMetadata?[name] = nil }
        }
        return result
    }
}
