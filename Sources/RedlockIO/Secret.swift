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

    /// Reads the password from a file, and removes trailing newlines.
    package init(user: String?, file path: String) throws(NodeAddress.ParseError) {
        func failure(_ what: String) -> NodeAddress.ParseError {
            // Leave the path out of the message, because the user may have entered a password as the path by mistake.
            NodeAddress.ParseError(description: "the password-file \(what)")
        }
        let file = unsafe open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard file >= 0 else { throw failure("cannot be opened: \(describeError(errno))") }
        defer { close(file) }
        var status = stat()
        guard unsafe fstat(file, &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
            throw failure("must be a regular file, because it is read for each connection")
        }
        var bytes = [UInt8](repeating: 0, count: Self.fileBytes + 1)
        let count = unsafe read(file, &bytes, bytes.count)
        guard count >= 0 else { throw failure("cannot be read: \(describeError(errno))") }
        bytes.removeLast(bytes.count - count)
        while bytes.last == 0x0a || bytes.last == 0x0d { bytes.removeLast() }
        guard count <= Self.fileBytes, !bytes.isEmpty, !bytes.contains(0),
            let password = String(validating: bytes, as: UTF8.self)
        else { throw failure("must contain 1 to \(Self.fileBytes) bytes of UTF-8 text") }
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
