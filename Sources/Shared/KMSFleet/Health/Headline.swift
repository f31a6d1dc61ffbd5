// SPDX-License-Identifier: Apache-2.0

extension [Finding] {
    /// The first line of status and of an alarm: whether the sites are down, and the worst failure.
    package var headline: String {
        let harms = compactMap(\.harm)
        if let harm = harms.max(), let worst = first(where: { $0.harm == harm }) {
            let more = harms.count > 1 ? " (and \(harms.count - 1) more)" : ""
            return "\(harm.sentence) \(worst.text)\(more)"
        }
        var state = "No site is known to be down."
        if contains(where: { $0.question == .serving && $0.level == .ok }) { state = "The sites are up." }
        // Only the operator knows whether a site's clients use that address.
        if let warning = first(where: { $0.kind == .otherAddress }) {
            state = "Some clients may fail: \(warning.text)" + (hasFailure ? "." : "")
        }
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
