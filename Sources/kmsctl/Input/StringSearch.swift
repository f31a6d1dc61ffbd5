extension StringProtocol {
    /// Whether this text has the other one in it.
    ///
    /// TOMLKit's import makes Foundation's method of this name visible here. One call of that would bring all of
    /// Foundation and ICU into the program.
    func contains(_ other: some StringProtocol) -> Bool { !other.isEmpty && firstRange(of: other) != nil }
}
