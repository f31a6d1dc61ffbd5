extension [UInt8] {
    /// `withUnsafeBytes` for bodies that throw a typed error.
    @inlinable package func withBytes<Result, Failure: Error>(
        _ body: (UnsafeRawBufferPointer) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        let result = withUnsafeBytes { bytes -> Swift.Result<Result, Failure> in
            do throws(Failure) {
                return .success(try body(bytes))
            } catch {
                return .failure(error)
            }
        }
        return try result.get()
    }

    /// Where `word` first occurs. Bytes, not `String`: the haystack may be a private key, which must not be copied about.
    package func offset(of word: String) -> Int? {
        let needle = Array(word.utf8)
        guard needle.count <= count else { return nil }
        return (0...(count - needle.count)).first { self[$0..<$0 + needle.count].elementsEqual(needle) }
    }
}
