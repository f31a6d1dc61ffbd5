// SPDX-License-Identifier: Apache-2.0

extension [Finding] {
    /// The first line of status and of an alarm: whether the sites are down, and the worst failure.
    package var headline: String {
        if let harm = compactMap(\.harm).max(), let worst = first(where: { $0.harm == harm }) {
            return "\(harm.sentence) \(worst.text)"
        }
        let isServing = contains { $0.question == .serving && $0.level == .ok }
        let state = isServing ? "The sites are up." : "No site is known to be down."
        guard let worst = first(where: { $0.level == .failure }) else { return state }
        return "\(state) To fix: \(worst.text)"
    }
}

extension FindingKind.Harm {
    fileprivate var sentence: String {
        switch self {
        case .certain: "Sites are down:"
        case .probable: "Sites are probably down:"
        case .possible: "Sites may be down:"
        }
    }
}
