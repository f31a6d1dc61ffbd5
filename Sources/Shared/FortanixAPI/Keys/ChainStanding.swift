// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials

/// Whether a stored chain is its key's current certificate, as far as its notes show.
///
/// A reader that may see the servers' reports asks `CurrentCertificate`, which begins with this value.
package enum ChainStanding: Sendable {
    case current
    /// An adoption stored the chain, and the web server gets the later ones without the KMS.
    case snapshot
    /// A rollback or a deletion has replaced the chain, in a KMS that cannot remove one.
    case replaced

    /// The members of `ChainNotes` that matter here. The module does not link the code for chains.
    private struct Notes: Decodable {
        struct Site: Decodable { let renewal: String }
        let site: Site?
        let isSnapshot: Bool?
        let replacedBy: String?
    }

    package init(renewal: String?, isSnapshot: Bool?, replacedBy: String?) {
        if replacedBy != nil {
            self = .replaced
        } else if renewal == "server" || (renewal == "manual" && isSnapshot == true) {
            self = .snapshot
        } else {
            self = .current
        }
    }

    /// - Parameter text: the field `ChainMetadata.notes`. Damaged notes are ignored, as everywhere.
    package init(notes text: String?) {
        let data = text.flatMap { Data(base64Encoded: $0) }
        let notes = data.flatMap { try? JSONDecoder().decode(Notes.self, from: $0) }
        self.init(renewal: notes?.site?.renewal, isSnapshot: notes?.isSnapshot, replacedBy: notes?.replacedBy)
    }
}
