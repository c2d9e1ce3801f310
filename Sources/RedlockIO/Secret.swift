internal import RedlockPlatform

/// The user name and password with which a client authenticates.
package struct Secret: Hashable, Sendable {
    /// Maximum size of a password file, in bytes. Authentication tokens of cloud services are up to 4,000 bytes long.
    package static let fileBytes = 16_384

    package var user: String?
    package var password: String?

    package init(user: String?, password: String?) {
        self.user = user
        self.password = password
    }

    /// Reads the password from a file, without a byte order mark and final line ends.
    package init(user: String?, file path: String) throws(NodeAddress.ParseError) {
        var bytes: ArraySlice<UInt8>
        do { bytes = try Files.bytes(of: path, limit: Self.fileBytes).savedText() } catch {
            // Leave the path out of the message, because the user may have entered a password as the path by mistake.
            throw NodeAddress.error("the password-file \(error)")
        }
        while bytes.last == 0x0a || bytes.last == 0x0d { bytes.removeLast() }
        guard !bytes.isEmpty, let password = String(validating: bytes, as: UTF8.self) else {
            throw NodeAddress.error("the password-file must contain 1 to \(Self.fileBytes) bytes of UTF-8 text")
        }
        self.init(user: user, password: password)
    }
}

extension NodeAddress {
    package mutating func use(_ secret: Secret) {
        user = secret.user
        password = secret.password
    }

    /// Reads the password from the file that the URL option `password-file` specifies, if any.
    package mutating func readPassword() throws(ParseError) {
        guard let passwordFile else { return }
        do throws(ParseError) {
            use(try Secret(user: user, file: passwordFile))
        } catch {
            throw ParseError(description: "\(self): \(error)")
        }
    }
}
