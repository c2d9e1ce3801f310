/// A feature whose cost is measured at a usual size and at ten times that size.
///
/// Each step is a script for bash, so that the library, the command and the simulator are all measured as whole
/// processes. A script has these variables:
///
/// - `N`: the size.
/// - `REDLOCK`, `SIM`: the programs. `LOAD`: a program that runs a ``Workload`` of the library.
/// - `REDLOCK_NODES`, `PORT`: the server. `OTHER`: a second, empty Redis. `FOLDER`: a place for files.
struct Feature: Sendable {
    let name: String
    var store = BenchStore.redis
    /// The usual size.
    let size: Int
    /// Fills the server. It is not measured.
    var preparation = ""
    let script: String
    /// The least that the same job could cost, or a peer.
    let floor: (name: String, script: String)

    var title: String { store == .redis ? name : "\(name), \(store.rawValue)" }
}

extension Feature {
    static let all = locks + waiting + following + subcommands + stores + testing + simulator + [overloadedSimulation]

    private static func load(_ workload: Workload) -> String { "$LOAD \(workload.rawValue) $N" }
    private static func repeated(_ script: String) -> String { "for i in $(seq $N); do \(script); done" }

    private static func library(_ workload: Workload, size: Int, beside floor: Workload) -> Feature {
        Feature(name: workload.rawValue, size: size, script: load(workload), floor: (floor.rawValue, load(floor)))
    }

    /// Two commands for each lock, rounded up to whole pipelines. If redis-benchmark gets more replies than `-n`, and
    /// its progress timer fires just then, it fails with "All clients disconnected".
    private static let pipelinedWrites: String =
        "redis-benchmark -p $PORT -q -c 1 -P 64 -n $(((2 * N + 63) / 64 * 64)) SET key value"

    private static let locks: [Feature] =
        [Feature(name: "exclusive", size: 5_000, script: load(.exclusive), floor: ("redis-benchmark", pipelinedWrites))]
        + [
            Feature(
                name: "withLock", size: 5_000, script: load(.exclusive),
                floor: (Workload.acquireAndRelease.rawValue, load(.acquireAndRelease)))
        ]
        + [.fenced, .readers, .permits, .severalNames, .minimumHold, .events].map {
            library($0, size: 5_000, beside: .exclusive)
        }
        + [.once, .leaders].map { library($0, size: 1_000, beside: .exclusive) }
        + [library(.announcingLeaders, size: 1_000, beside: .leaders)]
        + [.heldReaders, .heldSeveralNames, .schedules].map { library($0, size: 1_000, beside: .held) }

    private static let waiting =
        [
            library(.waitingTasks, size: 500, beside: .oneAfterAnother),
            library(.waitingForSeveralNames, size: 500, beside: .waitingTasks),
        ]
        + BenchStore.allCases.map { store in
            let run = "$REDLOCK run --wait 2m hot -- sleep 0.05"
            return Feature(
                name: "waiting-processes", store: store, size: 3, script: repeated("\(run) & :") + "; wait",
                floor: ("one-after-another", repeated(run)))
        }
        + BenchStore.allCases.map { store in
            let leader = load(.candidates)
            return Feature(
                name: "leader and standby", store: store, size: 50, script: "\(leader) & \(leader); wait $!",
                floor: ("leader alone", leader))
        }

    /// A client has five descriptors. The other servers accept only about a hundred connections by default.
    private static let following =
        [library(.followingTasks, size: 100, beside: .waitingTasks)]
        + BenchStore.allCases.map { store in
            let raiseLimit = "ulimit -n hard; "
            return Feature(
                name: Workload.followers.rawValue, store: store, size: store == .redis ? 100 : 3,
                script: raiseLimit + load(.followers), floor: (Workload.standbys.rawValue, raiseLimit + load(.standbys))
            )
        }

    private static let foreignKeys = """
        redis-cli -p $PORT eval "for i = 1, $N do redis.call('SET', 'cache:' .. i, 'text') end" 0; $LOAD minimum-hold 10
        """
    private static let scan = ("redis-cli --scan", "redis-cli -p $PORT --scan --pattern 'none*' >/dev/null")

    private static let subcommands =
        [
            ("run", "$REDLOCK run job -- true"),
            ("run --once", "$REDLOCK run --once $i job -- true"),
            (
                "acquire, extend, release",
                "T=$($REDLOCK acquire --ttl 30s job); $REDLOCK extend $T; $REDLOCK release $T"
            ),
            ("break", "$REDLOCK break job --owner 0123456789 || true"),
            ("init", "$REDLOCK init"),
            ("doctor", "$REDLOCK doctor || true"),
        ].map { name, script in
            Feature(
                name: name, size: 3, script: repeated(script), floor: ("redis-cli", repeated("redis-cli -p $PORT ping"))
            )
        } + [
            Feature(
                name: "status", size: 100, script: "$REDLOCK status $(seq $N) || [ $? = 1 ]",
                floor: ("redis-cli", "redis-cli -p $PORT mget $(seq $N)")),
            Feature(
                name: "list, foreign keys", size: 100_000, preparation: foreignKeys, script: "$REDLOCK list",
                floor: scan),
            Feature(
                name: "carry-over, foreign keys", size: 100_000, preparation: foreignKeys,
                script: "REDLOCK_NODES=\"$REDLOCK_NODES | $OTHER\" $REDLOCK admin carry-over a b", floor: scan),
            Feature(
                name: "carry-over", size: 1_000, preparation: load(.once),
                script: "REDLOCK_NODES=\"$REDLOCK_NODES | $OTHER\" $REDLOCK admin carry-over", floor: scan),
        ]

    private static let stores = BenchStore.allCases.flatMap { store in
        let etcdctl = ("etcdctl", "etcdctl --endpoints 127.0.0.1:$PORT get --prefix --keys-only redlock/")
        let keys = ["Redis": scan, "etcd": etcdctl][store.rawValue] ?? ("status", "$REDLOCK status job || [ $? = 1 ]")
        let onRedis = { (workload: Workload) in ("Redis", "REDLOCK_NODES=$OTHER " + load(workload)) }
        let cycles = [Workload.exclusive, .fenced].map {
            Feature(name: $0.rawValue, store: store, size: 1_000, script: load($0), floor: onRedis($0))
        }
        return (store == .redis ? [] : cycles) + [
            Feature(
                name: "list", store: store, size: 1_000, preparation: load(.once), script: "$REDLOCK list", floor: keys)
        ]
    }

    private static let testing = [
        library(.inMemory, size: 5_000, beside: .exclusive),
        library(.clockUnderLock, size: 144, beside: .clockAlone),
        library(.clockUnderSchedule, size: 144, beside: .clockAlone),
    ]

    private static let simulator = [
        ("run", "run"), ("run --lock textbook", "run --lock textbook"), ("run --trace", "run --trace /dev/null"),
        ("run --html", "run --html $FOLDER/run.html"),
        ("shrink", "shrink --lock textbook --every '20s kill node any for 2s'"),
    ].map { name, words in
        let options = "--nodes 1 --duration ${N}m"
        return Feature(
            name: "sim \(name)", size: 3, script: "$SIM \(words) \(options) || [ $? = 1 ]",
            floor: ("sim run", "$SIM run \(options)"))
    }

    /// The name serves five requests in a second, so the queue grows during the whole run.
    private static let overloadedSimulation: Feature = {
        let run = "$SIM run --rate $N/s --work 200ms --wait 1m --duration 1m"
        return Feature(
            name: "sim run, overloaded name", size: 10, script: run + " --locks 1", floor: ("1000 names", run))
    }()
}
