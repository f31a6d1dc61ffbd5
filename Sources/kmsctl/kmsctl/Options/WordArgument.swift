import ArgumentParser

/// One of a few words, in capital or small letters: lists show `EC`, and the help `ec`.
package protocol WordArgument: ExpressibleByArgument, CaseIterable, RawRepresentable<String> {}

extension WordArgument {
    package init?(argument: String) {
        let word = argument.lowercased()
        guard let match = Self.allCases.first(where: { $0.rawValue.lowercased() == word }) else { return nil }
        self = match
    }
}
