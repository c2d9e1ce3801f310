import RedlockHost
import RedlockServers
import RedlockTestSupport
import Testing

@testable import RedlockIntegrationSupport

@Suite("Settings as people type and save them", .timeLimit(.minutes(3)), .throttled(.servers))
struct TypedSettingsTests {
    /// Runs a line of bash in an empty folder, with one node in REDLOCK_NODES.
    private func expect(
        _ script: String, exits code: Int32 = 0, saying part: String, sourceLocation: SourceLocation = #_sourceLocation
    ) async throws {
        let folder = try TemporaryFolder()
        let cluster = try await startCluster(nodes: 1)
        try await cluster.expect(
            "cd \(folder.path); \(script)", exits: code, saying: part, sourceLocation: sourceLocation)
        withExtendedLifetime(folder) {}
    }

    @Test(
        "A file gives the prefix that a person reads in it",
        arguments: [
            #"\xef\xbb\xbfREDLOCK_KEY_PREFIX=lock:\r\n"#, #"export REDLOCK_KEY_PREFIX="lock:" "#,
            #"# f\xfcr alle\n\tREDLOCK_KEY_PREFIX = lock:"#, #"REDLOCK_KEY_PREFIX=lock:\nREDLOCK_KEY_PREFIX="lock:""#,
            #"REDLOCK_TTL = "45s"\nREDLOCK_KEY_PREFIX=lock:"#,
        ])
    func file(text: String) async throws {
        try await expect("printf '\(text)' >conf; $R doctor $LOOK --config conf; true", saying: "key prefix: 'lock:'")
    }

    @Test(
        "A line that could be misread is refused with its cause",
        arguments: [
            (#"REDLOCK_KEY_PREFIX=lock:\t# web"#, "a comment"), (##"REDLOCK_KEY_PREFIX="lock:"# web"##, "a comment"),
            ("REDLOCK_KEY_PREFIX= lock:", "a space"), (#"REDLOCK_KEY_PREFIX="lock:"#, "a quote"),
            ("REDLOCK_KEY_PREFIX=“lock:”", "a quote"), ("REDLOCK_KEY_PREFIX=lock:\u{a0}", "a space"),
            ("REDLOCK_KEY_PREFIX=$APP:", "not expanded"), ("REDLOCK_KEY_PREFIX=lock:;", "a shell"),
            (#"# a\rREDLOCK_KEY_PREFIX=lock:"#, "carriage return"),
            (#"REDLOCK_NODES=redis://a\nREDLOCK_NODES=redis://b"#, "sets REDLOCK_NODES again"),
            (#"\xff\xfeR\0E\0"#, "save it as UTF-8"),
        ])
    func refusedLine(text: String, cause: String) async throws {
        try await expect("printf '\(text)' >conf; $RUN --config conf job -- true", exits: 64, saying: cause)
    }

    @Test(
        "A stray character in the prefix of a variable or an option is refused",
        arguments: [
            (#"$'lock:\n'"#, "a line end"), (#"$'\xef\xbb\xbflock:'"#, "invisible"), (#"'"lock:"'"#, "a quote"),
        ])
    func prefix(word: String, cause: String) async throws {
        try await expect("REDLOCK_KEY_PREFIX=\(word) $RUN job -- true", exits: 64, saying: cause)
        try await expect("$R status --key-prefix \(word) job", exits: 64, saying: cause)
    }

    @Test(
        "Quotes, line ends and a byte order mark around other values do not count",
        arguments: [
            #"REDLOCK_NODES="\"$REDLOCK_NODES\"" REDLOCK_TTL=$'45s\r\n' $RUN job -- echo ran"#,
            #"$RUN --node "'$REDLOCK_NODES' " job -- echo ran"#,
            #"printf '\xef\xbb\xbf%s\r\n' $($ACQUIRE job) | $R release - && echo ran"#,
            #"""
            redis-cli -u $REDLOCK_NODES CONFIG SET requirepass secret; printf '\xef\xbb\xbfsecret\r\n' >password
            $RUN --node "$REDLOCK_NODES?password-file=$PWD/password" job -- echo ran
            """#,
            #"printf '\xef\xbb\xbfnodes 3\r\nduration 1s\r\n' | \#(Programs.simulator) run /dev/stdin | grep -q '3 nodes' && echo ran"#,
        ])
    func harmless(script: String) async throws { try await expect(script, saying: "ran") }

    @Test(
        "Other mistakes, and input past a limit, are refused with their cause",
        arguments: [
            (#"REDLOCK_NODES='"redis://a","redis://b"' $R list"#, "remove the quotes"),
            ("REDLOCK_NODES=etcd://$(seq -s, 2000) $R list", "2000 hosts"),
            ("$R list --node redis://a?$(printf 'a%d=1&' $(seq 100))", "at most 64 options"),
            ("$R list --node redis://a/$(seq -s1 10000)", "longer than"),
            ("yes | tr -d '\\n' | $R release -", "invalid ticket"),
            ("$RUN --schedule '0 3 * * *' --time-zone gmt+8 job -- true", "ambiguous"),
            ("CRON_TZ=CET+1 $RUN --schedule '0 3 * * *' job -- true", "ambiguous"),
        ])
    func refused(script: String, cause: String) async throws { try await expect(script, exits: 64, saying: cause) }
}
