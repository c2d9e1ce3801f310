import RedlockIO
import RedlockTestSupport
import Testing

@Suite("Options and members in the URL of a node", .throttled(.computation))
struct NodeOptionTests {
    @Test(
        "password-file takes the place of the password, beside the other options",
        arguments: [
            ("redis://h/2?password-file=/run/a%40b", nil), ("redis://me@h/2?password-file=/run/a@b", "me"),
            ("unix://me@/s?db=2&password-file=/run/a%40b", "me"), ("unix:///s?password-file=/run/a%40b&db=2", nil),
        ] as [(String, String?)])
    func passwordFile(url: String, user: String?) throws {
        let address = try NodeAddress(url)
        #expect(address.passwordFile == "/run/a@b" && address.password == nil)
        #expect(address.user == user && address.database == 2)
    }

    private static let invalid =
        [("redis://me:secret@h?password-file=/a", "both a password"), ("redis://h?password-file=", "no value")]
        + (Store.etcd.isBuilt
            ? [
                ("etcd://h?password-file=/a", "user is missing"), ("etcd://h?password=a@secret", "%40"),
                ("etcd://a,,b", "host is missing"),
                ("etcd://a,b,c,d,e,f,g,h,i,j", "at most 9"), ("etcd://h?sslmode=require", "'sslmode'"),
            ] : [])
        + (Store.postgreSQL.isBuilt
            ? [
                ("postgres://h/locks?sslmode=maybe", "verify-ca or verify-full"),
                ("postgres://h/locks?sslmode=prefer&ca=a", "require or stricter"),
            ] : [])

    @Test("A URL that cannot be used says what is wrong", arguments: invalid)
    func errors(url: String, words: String) {
        let error = #expect(throws: NodeAddress.ParseError.self) { try NodeAddress(url) }
        #expect(error?.description.contains(words) == true && error?.description.contains("secret") == false)
    }

    @Test("The members of an etcd cluster are one node, in any order", .enabled(if: Store.etcd.isBuilt))
    func members() throws {
        #expect(try NodeAddress("etcd://b:1,a").description == "a:2379,b:1")
        #expect(try NodeAddress("etcd://b:1,a") == NodeAddress("etcd://a,b:1"))
    }

    @Test(
        "sslmode verifies the certificate, except for `require` without a CA",
        .enabled(if: Store.postgreSQL.isBuilt),
        arguments: [
            ("sslmode=require", true), ("sslmode=verify-full", false), ("sslmode=require&sslrootcert=a", false),
        ])
    func sslMode(options: String, acceptsAny: Bool) throws {
        #expect(try NodeAddress("postgres://h/locks?\(options)").tls?.acceptsAnyCertificate == acceptsAny)
    }
}
