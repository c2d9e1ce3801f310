/// The whole content of a file; nil if it cannot be read.
package func textOfFile(at path: String) -> String? {
    // Open with close-on-exec, because another thread may be starting a program.
    guard let file = unsafe fopen(path, "re") else { return nil }
    defer { unsafe fclose(file) }
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 65_536)
    while case let count = unsafe fread(&chunk, 1, chunk.count, file), count > 0 { bytes += chunk[..<count] }
    return unsafe ferror(file) == 0 ? String(decoding: bytes, as: UTF8.self) : nil
}
