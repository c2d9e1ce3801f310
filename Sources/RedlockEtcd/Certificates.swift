#if Etcd
internal import RedlockIO
internal import RedlockPlatform

/// The contents of the files that ``TLSSettings`` names. The files are loaded in advance, because libcurl would block
/// the event loop to read them.
struct Certificates: Sendable {
    /// The maximum size of a file, in bytes. A system's CA bundle is about 200 KiB.
    static let fileBytes = 1 << 20

    static let cache = TLSFileCache<Certificates, EtcdFailure> { settings, _ throws(EtcdFailure) in
        try Certificates(
            authorities: read(settings.authorities), certificate: read(settings.certificate), key: read(settings.key))
    }

    var authorities: [UInt8]?
    var certificate: [UInt8]?
    var key: [UInt8]?

    private static func read(_ path: String?) throws(EtcdFailure) -> [UInt8]? {
        guard let path else { return nil }
        guard let file = unsafe fopen(path, "re") else {
            throw EtcdFailure(text: "cannot read \(path.printable): \(describeError(errno))")
        }
        defer { unsafe fclose(file) }
        let bytes = unsafe [UInt8](unsafeUninitializedCapacity: fileBytes + 1) {
            unsafe $1 = fread($0.baseAddress, 1, $0.count, file)
        }
        guard (1...fileBytes).contains(bytes.count) else {
            throw EtcdFailure(text: "\(path.printable) must contain 1 to \(fileBytes) bytes")
        }
        // Return a copy, so that the cache does not keep the buffer's unused capacity.
        return bytes.map { $0 }
    }
}
#endif
