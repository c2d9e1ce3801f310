extension String {
    package var capitalizedFirst: String { prefix(1).uppercased() + dropFirst() }

    /// Returns the text with a backslash before each of the `special` characters.
    func escaping(_ special: String) -> String {
        reduce(into: "") { $0 += special.contains($1) ? "\\\($1)" : String($1) }
    }
}
