// SPDX-License-Identifier: Apache-2.0
package import KMSBackend
package import KMSSupport

// Finds a key by its name, without ListKeys.

extension AWSKMS {
    /// Needs only DescribeKey and GetPublicKey, which also work across accounts and with a grant.
    package func keys(named name: String, deadline: Deadline) throws(BackendError) -> [KeyDescription] {
        let query = try AWSKeyQuery(entry: name, region: region)
        guard let metadata = try metadata(for: query, deadline: deadline) else { return [] }
        return [try description(of: metadata, foundBy: query, readsTags: readsTags ?? false, deadline: deadline)]
    }

    /// The first page of a search by label. An unusable key is logged and left out, so a search does not fail for it.
    func search(label: String, deadline: Deadline) throws(BackendError) -> KeyPage {
        var denial: BackendError?
        do throws(BackendError) {
            if let query = try AWSKeyQuery(label: label, region: region) {
                if let metadata = try metadata(for: query, deadline: deadline) {
                    return KeyPage(keys: try descriptions(of: metadata, foundBy: query, deadline: deadline), next: nil)
                }
                guard query.arnPrefix == nil else { return KeyPage(keys: [], next: nil) }
            }
        } catch {
            if error.kind == .notFound {
                Log.warning(error.message + (error.remedy.map { ". " + $0 } ?? ""))
                return KeyPage(keys: [], next: nil)
            }
            guard error.kind == .forbidden, !label.hasPrefix("arn:") else { throw error }
            denial = error
        }
        // A key may still have the label in its tags.
        do throws(BackendError) {
            return try list(page: nil, deadline: deadline)
        } catch {
            guard error.kind == .forbidden else { throw error }
            if let denial { throw denial }
            Log.info("no key has the alias or ID \"\(label)\", and tags are not searched: \(error.message)")
            return KeyPage(keys: [], next: nil)
        }
    }

    /// - Returns: nil if no key has the name.
    func metadata(for query: AWSKeyQuery, deadline: Deadline) throws(BackendError) -> AWSKeyMetadata? {
        for id in query.keyIDs {
            do throws(BackendError) {
                return try metadata(of: id, deadline: deadline)
            } catch {
                guard error.kind == .notFound else { throw error }
            }
        }
        return nil
    }

    /// The objects that a listing has for the key, if its aliases can be read, and one with the label that was searched.
    private func descriptions(
        of metadata: AWSKeyMetadata, foundBy query: AWSKeyQuery, deadline: Deadline
    ) throws(BackendError) -> [KeyDescription] {
        // ListAliases and ListResourceTags do not work across accounts.
        guard query.arnPrefix == nil else {
            return [try description(of: metadata, foundBy: query, readsTags: readsTags ?? false, deadline: deadline)]
        }
        let readsTags = self.readsTags ?? true
        let key = try description(
            of: metadata, at: metadata.id, called: query.label, readsTags: readsTags, deadline: deadline)
        var found: [KeyDescription] = []
        do throws(BackendError) {
            var names = AWSAlias.names(try aliases(of: metadata.id, deadline: deadline))[metadata.id] ?? []
            // ListAliases may lag behind DescribeKey.
            if query.label != metadata.id, !names.contains(query.label) { names.append(query.label) }
            found = labels.assign(aliases: names, to: key, readsTags: readsTags)
        } catch {
            guard error.kind == .forbidden else { throw error }
            Log.info("the other aliases of \(query.label) are not used: \(error.message)")
        }
        guard !found.contains(where: { $0.label == Array(query.label.utf8) }) else { return found }
        return found + [labels.assign(query.label, to: key, readsTags: readsTags)]
    }

    private func description(
        of metadata: AWSKeyMetadata, foundBy query: AWSKeyQuery, readsTags: Bool, deadline: Deadline
    ) throws(BackendError) -> KeyDescription {
        let reference = query.reference(to: metadata.id)
        // An object keeps the CKA_ID that this process has shown before.
        let readsTags = readsTags || labels[KeyID(reference)]?.readsTags == true
        let key = try description(
            of: metadata, at: reference, called: query.label, readsTags: readsTags, deadline: deadline)
        return labels.assign(query.label, to: key, readsTags: readsTags)
    }
}
