#if Etcd
internal import RedlockIO
internal import RedlockPlatform
internal import RedlockText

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
        let bytes: [UInt8]
        do { bytes = try Files.bytes(of: path, limit: fileBytes) } catch {
            throw EtcdFailure(text: "\(path.printable) \(error)")
        }
        // A file that is being replaced can be empty. The cache then keeps its old content.
        guard !bytes.isEmpty else { throw EtcdFailure(text: "\(path.printable) is empty") }
        return bytes
    }
}
#endif
