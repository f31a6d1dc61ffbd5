package import KMSModel

// The fields of a request to sign, as `encode(to:)` of the same types writes them.
extension JSONText {
    package mutating func add(_ name: StaticString, _ key: SobjectDescriptor) {
        add(name) { text in
            if let kid = key.kid { text.add("kid", kid) }
            if let name = key.name { text.add("name", name) }
            if let blob = key.transientKey { text.add("transient_key", base64: blob) }
        }
    }
}
