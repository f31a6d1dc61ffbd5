// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import KMSBackend
internal import KMSClient
internal import KMSSupport

// A rotation moves only the label. So a URI with label and ID, or a label with a certificate, still means its own key.
extension Token {
    /// The objects that match the template, or else those that did before their label moved to a newer version.
    func findInAnyVersion(_ template: Template) throws(CKError) -> [Object] {
        let isAsked = template.value(CKA_KMS_ANY_VERSION) != nil
        let template = template.without(CKA_KMS_ANY_VERSION)
        let found = try store.find(template, login: login)
        // A key reference has the public key, and finds its key in one listing for all references.
        let hasID = template.value(CKA_ID)?.isEmpty == false && !template.hasPublicKey
        guard found.isEmpty, isAsked || hasID, let label = template.label,
            let current = store.matching(Template([CKA_LABEL: Array(label.utf8)])).first(where: { $0.key != nil })
        else { return found }
        let matches = template.without(CKA_LABEL).matches
        for version in try versions(of: current) {
            let faces = ObjectFactory.objects(ObjectSource(slotID: slotID, description: version, context: context))
            guard faces.contains(where: matches) else { continue }
            store.insert(faces, of: version.id)
            usedVersions.withLock { $0[version.id] = (label, version) }
            return faces.filter(matches)
        }
        return []
    }

    /// During an outage, these are the versions that this process has found before.
    private func versions(of current: Object) throws(CKError) -> [KeyDescription] {
        let source: any Backend = store.overlay ?? backend
        let deadline = timeouts.deadline()
        do throws(BackendError) {
            return try login.renewing(deadline) { () throws(BackendError) in
                let name =
                    current.hasOwnLabel ? try source.describe(current.keyID, deadline: deadline).name : current.label
                return try source.keys(named: name, deadline: deadline)
            }
        } catch {
            if error.concernsOneKey { return [] }
            let known = usedVersions.withLock { $0.values.filter { $0.label == current.label }.map(\.key) }
            guard error.lacksVerdict, !known.isEmpty else { throw report(error, "C_FindObjects", .search, nil) }
            return known
        }
    }
}
