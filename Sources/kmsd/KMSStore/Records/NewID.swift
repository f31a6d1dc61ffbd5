internal import FoundationEssentials

/// Lower-case, hyphenated, random: ids of everything.
package func newID() -> String { UUID().uuidString.lowercased() }
