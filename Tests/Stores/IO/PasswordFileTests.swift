import RedlockPlatform
import RedlockTestSupport
import Testing

@testable import RedlockIO

@Suite(.throttled(.tasks))
struct PasswordFileTests {
    @Test(
        "A password file is text of a limited size, and its line ending is not part of the password",
        arguments: [
            ("p\r\n", "p"), ("\n", nil), ("p\0q", nil), (String(repeating: "p", count: Secret.fileBytes + 1), nil),
        ] as [(String, String?)])
    func file(content: String, password: String?) throws {
        let folder = try #require(Files.makeTemporaryFolder("redlock-secret"))
        let path = "\(folder)/password"
        defer { _ = unsafe unlink(path) + rmdir(folder) }
        let file = unsafe open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0o600)
        #expect(unsafe write(file, Array(content.utf8), content.utf8.count) == content.utf8.count)
        close(file)
        #expect((try? Secret(user: nil, file: path))?.password == password)
    }

    @Test("New credentials replace the user as well as the password")
    func use() throws {
        var address = try NodeAddress("redis://old:old@host")
        address.use(Secret(user: "user", password: "password"))
        #expect(address.user == "user" && address.password == "password")
    }
}
