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
        guard found.isEmpty, isAsked || hasID, !backend.capabilities.contains(.noVersions), let label = template.label,
            let current = store.matching(Template([CKA_LABEL: Array(label.utf8)])).first(where: { $0.key != nil })
        else { return found }
        let matches = template.without(CKA_LABEL).matches
        func faces(of key: KeyDescription) -> [Object] {
            ObjectFactory.objects(ObjectSource(slotID: slotID, description: key, context: context))
        }
        guard let version = try version(of: current, where: { faces(of: $0).contains(where: matches) }) else {
            return []
        }
        let objects = faces(of: version)
        store.insert(objects, of: version.id)
        usedVersions.withLock { $0[version.id] = (label, version) }
        return objects.filter(matches)
    }

    /// During an outage, this knows the versions that the process has found before.
    private func version(of current: Object, where isWanted: (KeyDescription) -> Bool) throws(CKError)
        -> KeyDescription?
    {
        let source: any Backend = store.overlay ?? backend
        let deadline = timeouts.deadline()
        do throws(BackendError) {
            return try login.renewing(deadline) { () throws(BackendError) in
                var key = try source.describe(current.keyID, deadline: deadline)
                if !current.hasOwnLabel { key.name = current.label }
                return try source.version(of: key, deadline: deadline, where: isWanted)
            }
        } catch {
            if error.concernsOneKey { return nil }
            let known = usedVersions.withLock { $0.values.filter { $0.label == current.label }.map(\.key) }
            guard error.lacksVerdict, !known.isEmpty else { throw report(error, "C_FindObjects", .search, nil) }
            return known.first(where: isWanted)
        }
    }
}
