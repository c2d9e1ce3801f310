/// Calls `body` with the strings as a null-terminated array of C strings.
func withCStrings<Result>(
    _ strings: [String], _ body: (UnsafePointer<UnsafePointer<CChar>?>) -> Result
) -> Result {
    let copies = unsafe strings.map { text in
        let copy = UnsafeMutableBufferPointer<CChar>.allocate(capacity: text.utf8.count + 1)
        _ = unsafe copy.initialize(from: text.utf8CString)
        return unsafe copy
    }
    defer { unsafe copies.forEach { unsafe $0.deallocate() } }
    let pointers = unsafe copies.map { unsafe UnsafePointer($0.baseAddress) } + [nil]
    return unsafe pointers.withUnsafeBufferPointer { unsafe body($0.baseAddress!) }
}
