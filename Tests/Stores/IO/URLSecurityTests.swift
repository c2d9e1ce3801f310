import RedlockTestSupport
import Testing

@testable import RedlockIO

/// The rules are the same in every build, so these tests need no package trait.
@Suite("The security options of a URL", .throttled(.computation))
struct URLSecurityTests {
    private static let sqlURLs = ["postgres://h/d", "mysql://h/d"]
    private static let otherURLs = sqlURLs + ["etcd://h"]
    private static let redisURLs = ["redis://h", "redis+sentinel://h/main", "redis+cluster://h"]

    private static let verifyingOptions = [
        "ssl=true", "tls=1", "useSSL=true", "requireSSL=TRUE", "ssl=verify-full", #"ssl={"rejectUnauthorized":true}"#,
        "ca=a", "cert=c&key=k", "ssl_cert_reqs=required", "SSL-Cert-Reqs=CERT_REQUIRED", "ssl_cert_reqs=optional",
        "ssl_cert_reqs=CERT_OPTIONAL", "ssl_verify_cert=true", "sslaccept=strict", "verifyServerCertificate=true",
        "verifyPeer=true", "ssl_check_hostname=true", "ssl_verify_identity=true",
    ]

    /// Parses the URL. If this build lacks the store, it parses only the TLS options.
    private func parse(_ url: String, shared: TLSSettings = TLSSettings()) throws -> NodeAddress {
        let parts = try URLParts(url)
        if parts.scheme.store.isBuilt { return try NodeAddress(url, tls: shared) }
        var address = NodeAddress(endpoint: .tcp(host: "h", port: 1), store: parts.scheme.store)
        try address.readTLS(of: parts, options: URLOptions(parts), shared: shared)
        return address
    }

    private func expectRefusal(of url: String, saying words: String) {
        let error = #expect(throws: NodeAddress.ParseError.self, "\(url)") { try parse(url) }
        #expect(error?.description.contains(words) == true, "\(url)")
    }

    /// A build without TLS must refuse a Redis URL that asks for it.
    private func expectTLS(for url: String, verifies: Bool) throws {
        guard try TLSSettings.isSupported || URLParts(url).scheme.store != .redis else {
            return expectRefusal(of: url, saying: TLSSettings.missing)
        }
        #expect(try parse(url).tls?.acceptsAnyCertificate == !verifies, "\(url)")
    }

    @Test("An option that needs TLS turns it on, and the certificate is verified", arguments: verifyingOptions)
    func turnsOn(options: String) throws {
        for url in Self.redisURLs + Self.otherURLs { try expectTLS(for: "\(url)?\(options)", verifies: true) }
    }

    @Test(
        "A TLS scheme or a server name turns on TLS with verification, as does `require` outside of SQL",
        arguments: [
            "rediss://h", "REDISS://h", "rediss+sentinel://h/main", "rediss+cluster://h", "etcd+https://h",
            "mysql+ssl://h/d", "redis://h?name=n", "etcd://h?name=n", "postgres://h/d?name=n", "redis://h?ssl=require",
            "etcd://h?ssl=require",
        ])
    func schemes(url: String) throws { try expectTLS(for: url, verifies: true) }

    @Test(
        "Turning verification off keeps the encryption",
        arguments: [
            "accept-any-certificate=unsafe", "ssl=true&ssl_cert_reqs=none",
            "ssl=true&ssl_cert_reqs=CERT_NONE&ssl_check_hostname=false", "ssl=true&sslaccept=accept_invalid_certs",
            "useSSL=true&verifyServerCertificate=false",
        ])
    func unverified(options: String) throws {
        for url in Self.redisURLs + Self.otherURLs { try expectTLS(for: "\(url)?\(options)", verifies: false) }
    }

    @Test(
        "The TLS files for all nodes mean the same as in each URL",
        arguments: ["", "ssl=false", "sslmode=prefer", "sslmode=require", "accept-any-certificate=unsafe"])
    func sharedFiles(options: String) {
        var authority = TLSSettings()
        authority.authorities = "a"
        var client = TLSSettings()
        client.certificate = "c"
        client.key = "k"
        for url in (Self.redisURLs + Self.otherURLs + ["unix:///s"]).map({ "\($0)?\(options)" }) {
            #expect((try? parse(url, shared: authority)) == (try? parse(url + "&ca=a")), "\(url)")
            #expect((try? parse(url, shared: client)) == (try? parse(url + "&cert=c&key=k")), "\(url)")
            let own = url + "&ca=A&cert=C&key=K"
            for shared in [authority, client] { #expect((try? parse(own, shared: shared)) == (try? parse(own))) }
        }
    }

    @Test("A URL's certificate or key is never paired with the one for all nodes", arguments: ["cert=C", "key=K"])
    func halfOfPair(option: String) {
        var shared = TLSSettings()
        shared.certificate = "c"
        shared.key = "k"
        #expect(throws: NodeAddress.ParseError.self) { try parse("mysql://h/d?\(option)", shared: shared) }
    }

    @Test("A TLS file must be a path", arguments: ["", "redis://:secret@h"])
    func invalidFile(path: String) {
        var shared = TLSSettings()
        shared.authorities = path
        #expect(throws: NodeAddress.ParseError.self) { try parse("mysql://h/d", shared: shared) }
    }

    @Test("TLS is off unless the URL asks for it", arguments: ["", "ssl=false", "tls=0", "ssl_cert_reqs=none"])
    func off(options: String) throws {
        for url in Self.redisURLs + ["etcd://h"] { #expect(try parse("\(url)?\(options)").tls == nil, "\(url)") }
    }

    @Test("A URL that turns TLS both on and off is refused", arguments: ["ca=a", "ssl_cert_reqs=required"])
    func onAndOff(options: String) {
        for url in Self.redisURLs + Self.otherURLs {
            expectRefusal(of: "\(url)?ssl=false&\(options)", saying: "enabled and disabled")
        }
    }

    @Test(
        "Contradictory, incomplete and unsupported security options are refused",
        arguments: [
            ("rediss://h?ssl=false", "enabled and disabled"), ("redis://h?ssl=preferred", "cannot negotiate"),
            ("unix:///s?ssl=true", "Unix socket"), ("rediss+unix:///s", "Unix socket"),
            ("etcd://h?ca=a&accept-any-certificate=unsafe", "conflicting"), ("redis://h?timeout=1,ssl=true", "with &"),
            ("mysql://h/d?ssl=true&sslmode=disabled", "enabled and disabled"),
            ("redis://h?ssl=true&tls=false", "twice"), ("redis://h?cert=c", "used together"),
            ("redis://h?key=k", "used together"), ("redis://h?ca=", "no value"),
            ("redis://h?accept-any-certificate=true", "=unsafe"), ("redis://h?ssl_cert_reqs=maybe", "required|none"),
            ("etcd://h?ssl_cert_reqs=required&accept-any-certificate=unsafe", "conflicting"),
            ("etcd://h?ssl=true&ssl_check_hostname=false", "conflicting"),
            ("mysql://h/d?ssl_cert_reqs=none&ssl_check_hostname=true", "conflicting"),
            ("postgres://h/d?sslmode=verify-ca&ssl_cert_reqs=none", "conflicting"),
            ("postgres://h/d?ssl=verify-full&ssl_cert_reqs=none", "conflicting"),
            ("redis://h?sslmode=require", "not supported"), ("mysql://h/d?sslcrl=a", "not supported"),
            ("redis://h?encrypt=true", "not supported"), ("redis://h?secure=true", "not supported"),
            ("etcd://h?sni=n", "not supported"), ("mysql://h/d?allowNativePasswords=false", "not supported"),
        ])
    func refused(url: String, words: String) { expectRefusal(of: url, saying: words) }

    @Test(
        "sslmode verifies the certificate, except for `require` with nothing to verify by",
        arguments: [
            ("require", false), ("REQUIRED", false), ("no-verify", false), ("require&ca=a", true),
            ("require&ssl_cert_reqs=required", true), ("verify-ca", true), ("VERIFY_CA", true), ("verify-full", true),
            ("VERIFY_IDENTITY", true),
        ])
    func sslMode(mode: String, verifies: Bool) throws {
        for url in Self.sqlURLs { try expectTLS(for: "\(url)?sslmode=\(mode)", verifies: verifies) }
    }

    @Test(
        "libpq gets a mode that skips the host name check only if the URL asks for no more",
        arguments: [
            ("disable", "disable"), ("allow", "allow"), ("prefer", "prefer"), ("verify-ca", "verify-ca"),
            ("require&ca=a", "verify-ca"), ("require&ca=a&name=n", nil), ("verify-ca&ssl_check_hostname=true", nil),
            ("verify-full&ca=a", nil), ("verify-ca&ssl=verify-full", nil), ("verify-ca&name=n", nil),
        ] as [(String, String?)])
    func libpqMode(mode: String, passed: String?) throws {
        #expect(try parse("postgres://h/d?sslmode=\(mode)").libpqOptions["sslmode"] == passed)
    }

    @Test(
        "The options of libpq are passed on unchanged",
        arguments: [
            "channel_binding", "gssencmode", "options", "passfile", "require_auth", "ssl_min_protocol_version",
            "sslcrl", "sslnegotiation", "sslsni", "target_session_attrs",
        ])
    func libpqOption(name: String) throws {
        #expect(try URLOptions(URLParts("postgres://h/d?\(name)=Value")).forLibpq == [name: "Value"])
    }

    @Test(
        "The certificate files are accepted under the names that other clients use",
        arguments: [
            "ca=a&cert=c&key=k", "sslrootcert=a&sslcert=c&sslkey=k", "ssl-ca=a&ssl-cert=c&ssl-key=k",
            "ssl_ca_certs=a&ssl_certfile=c&ssl_keyfile=k", "cacert=a&cert=c&key=k",
        ])
    func files(options: String) throws {
        for url in Self.otherURLs {
            let tls = try #require(try parse("\(url)?\(options)").tls)
            #expect([tls.authorities, tls.certificate, tls.key] == ["a", "c", "k"], "\(url)")
        }
    }
}
