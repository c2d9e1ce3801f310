import RedlockCommandSupport

/// `redlock help quarantine`: the choices that shorten the quarantine, each with its price or its risk.
enum QuarantineHelp {
    static let subcommand = Subcommand(topic: "quarantine", summary: "explains the pause after a restart", text: text)

    private static let text = """
        A node that is new, has restarted or has failed over may have lost locks that
        are still held. So it grants no new locks for 36s. Running work continues.

        Safe choices:
        \(Page.table(safe))

        Choices that can give a lock two holders:
        \(Page.table(risky))
        """

    private static let safe = [
        ("redlock init", "waits until the nodes grant, so that the first request does not wait"),
        ("three or five nodes", "no pause while more than half are up and out of quarantine"),
        (
            "?durable=true",
            "in the URL of a Redis with `appendonly yes` and `appendfsync always`: 3s after a restart. "
                + "Nobody may then put an older copy in its place, or relax those settings"
        ),
        (
            "12s in all clients",
            "with REDLOCK_QUARANTINE or --quarantine: a shorter pause, but work survives an outage of only 3s "
                + "instead of 20s. 8s or more is safe"
        ),
    ]

    private static let risky = [
        ("init --never-used", "skips the pause. Only for servers on which no client has ever had a lock"),
        (
            "different lengths",
            "a client with the shorter one can overlap a holder with the longer one. So restart no node while you change it"
        ),
        ("a length below 8s", "a holder that is paused or cut off during the restart goes on beside the next one"),
        ("--quarantine off", "any holder can go on beside the next one. Only for tests"),
    ]
}
