// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSSupport
import OpenSSLCrypto

/// The objects of a slot's KMS, with the labels and IDs that programs have given them.
package struct SlotObjects {
    private let keys: SlotKeys
    private let overlay: ObjectOverlay?

    package init(_ backend: any Backend, of slot: Configuration.Slot, keys: SlotKeys, context: LibraryContext) {
        self.keys = keys
        overlay = ObjectOverlay(backend, of: slot, context: context, keys: keys)
    }

    /// - Parameters:
    ///   - query: the KMS may also return objects with another label.
    ///   - enough: no further page is read after this many objects.
    package func list(matching query: KeyQuery, enough: Int = .max, deadline: @autoclosure () -> Deadline)
        throws(BackendError) -> [KeyDescription]
    {
        var objects: [KeyDescription] = []
        var page: PageToken?
        repeat {
            let response: KeyPage =
                if let overlay { try overlay.listKeys(matching: query, page: page, deadline: deadline()) } else {
                    try keys.list(matching: query, page: page, deadline: deadline())
                }
            objects += response.keys.filter { !ObjectOverlay.isLocal($0) }
            page = response.next
        } while page != nil && objects.count < enough
        return objects
    }

    /// Gives a key's new version the label that `object_dir` has for the old one.
    func moveLabel(from old: KeyID, to new: KeyID, deadline: Deadline) throws(BackendError) {
        try overlay?.moveLabel(from: old, to: new, deadline: deadline)
    }
}
