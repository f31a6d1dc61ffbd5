// SPDX-License-Identifier: Apache-2.0
package import KMSSupport

extension Backend {
    /// Finds an earlier version of a key, also if that is no longer usable.
    package func version(
        of current: KeyDescription, deadline: Deadline, where isWanted: (KeyDescription) -> Bool
    ) throws(BackendError) -> KeyDescription? {
        guard current.predecessor != nil else {
            return try keys(named: current.name, deadline: deadline).first(where: isWanted)
        }
        var seen: Set<KeyID> = [current.id]
        var next = current.predecessor
        while let id = next, seen.insert(id).inserted {
            let key = try describe(id, deadline: deadline)
            if isWanted(key) { return key }
            next = key.predecessor
        }
        return nil
    }
}
