// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSModel
import KMSSupport

/// Transit cannot change a key's type. So the keys NAME.type-2, NAME.type-3 and so on continue the versions of NAME.
///
/// The site keeps its name and its history that way. Programs get the real key through its reference.
package struct ContinuedKey {
    /// The attributes of a description that has been given another name.
    static var firstKeyAttribute: String { "first-key" }
    static var labelAttribute: String { "real-label" }

    private static var mark: String { ".type-" }

    /// The Transit keys with their versions and certificates, the oldest first.
    private(set) var parts: [(name: String, objects: [KeyDescription])]

    /// - Parameter read: returns the objects of one Transit key.
    init(_ name: String, _ objects: [KeyDescription], read: (String) throws -> [KeyDescription]) rethrows {
        parts = [(name, objects)]
        guard Self.firstName(of: name) == name, objects.contains(where: \.type.isAsymmetric) else { return }
        // A server file can import a key with any name, so only a generated one counts.
        while case let next = try read(nextName), next.contains(where: \.isLocal) { parts.append((nextName, next)) }
    }

    /// The name of the key that this one would continue, or else its own.
    package static func firstName(of name: String) -> String {
        guard let range = name.ranges(of: mark).last, UInt16(name[range.upperBound...]) != nil else { return name }
        return String(name[..<range.lowerBound])
    }

    /// What a policy needs besides the first name.
    package static func pattern(of name: String) -> String { name + mark + "*" }

    /// A whole listing, with each continuation among the versions of its first key.
    package static func merging(_ listing: [KeyDescription]) -> [KeyDescription] {
        func name(of object: KeyDescription) -> String { String(object.id.text.prefix { $0 != "/" }) }
        guard listing.contains(where: { $0.id.text.contains(mark) }) else { return listing }
        let byName = Dictionary(grouping: listing, by: name)
        let keys = listing.map(name).unique.map { ContinuedKey($0, byName[$0] ?? []) { byName[$0] ?? [] } }
        let continuations = Set(keys.flatMap { $0.parts.dropFirst().map(\.name) })
        return keys.filter { !continuations.contains($0.parts[0].name) }.flatMap(\.objects)
    }

    var nextName: String { parts[0].name + Self.mark + String(parts.count + 1) }

    /// As those of one key, whose newest version has the first name.
    var objects: [KeyDescription] {
        guard parts.count > 1 else { return parts[0].objects }
        let first = parts[0].name
        return parts.enumerated().flatMap { index, part -> [KeyDescription] in
            let isLast = index == parts.count - 1
            let shown = isLast ? part.objects : Self.withoutSpare(part.objects)
            let newName = isLast ? first : part.objects.last(where: \.type.isAsymmetric)?.id.text ?? part.name
            return shown.map { original in
                var object = original
                object.attributes[Self.firstKeyAttribute] = Array(first.utf8)
                guard object.name == part.name || object.name.hasPrefix(part.name + " ") else { return object }
                object.attributes[Self.labelAttribute] = object.label
                object.name = newName + object.name.dropFirst(part.name.count)
                return object
            }
        }
    }

    /// Transit cannot stop a key's latest version. So a replaced key gets a spare one, which never has a certificate.
    private static func withoutSpare(_ objects: [KeyDescription]) -> [KeyDescription] {
        let previous = objects.dropLast().last(where: \.type.isAsymmetric)
        guard objects.last?.type.isAsymmetric == true, previous?.operations.contains(.sign) == false else {
            return objects
        }
        return objects.dropLast()
    }
}

extension Sobject {
    /// In a KMS whose IDs begin with the key's name: the name of the key that has this version or certificate.
    var ownerName: String {
        customMetadata?[ContinuedKey.firstKeyAttribute] ?? String(keyID.text.prefix { $0 != "/" })
    }
}
