// swift-tools-version: 6.2
import PackageDescription

let strict: [SwiftSetting] = [
    .swiftLanguageMode(.v6),
    .strictMemorySafety(),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("MemberImportVisibility"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
    .enableUpcomingFeature("InferIsolatedConformances"),
    .enableUpcomingFeature("ImmutableWeakCaptures"),
]

let package = Package(
    name: "redlock",
    products: [
        .library(name: "Redlock", targets: ["Redlock"]),
        // Nodes in memory, for the tests of code that locks.
        .library(name: "RedlockTesting", targets: ["RedlockTesting"]),
        .executable(name: "redlock", targets: ["RedlockCLI"]),
        .executable(name: "redlock-demo", targets: ["RedlockDemo"]),
        .executable(name: "redlock-sim", targets: ["redlock-sim"]),
        // Preloaded into servers whose clock is to be off, by `redlock-sim live`.
        .library(name: "ClockShim", type: .dynamic, targets: ["ClockShim"]),
        // Preloaded into programs that a test stops at a certain moment.
        .library(name: "StopShim", type: .dynamic, targets: ["StopShim"]),
    ],
    traits: [
        .trait(name: "TLS", description: "rediss:// URLs, by OpenSSL 3 (libssl-dev)"),
        .trait(name: "PostgreSQL", description: "postgres:// nodes, by libpq 14 or later (libpq-dev)"),
        .trait(
            name: "MySQL",
            description: "mysql:// nodes: MariaDB and MySQL, by MariaDB's client library (libmariadb-dev)"),
        .trait(name: "Etcd", description: "etcd:// nodes, by libcurl (libcurl4-openssl-dev)"),
        .default(enabledTraits: []),
    ],
    targets: [
        // The decisions: pure value types, no I/O, no clock, no Dispatch, no Foundation.
        .target(name: "RedlockCore", swiftSettings: strict),
        // hiredis, epoll and the few libc macros that Swift cannot import.
        .systemLibrary(name: "CHiredis", providers: [.apt(["libhiredis-dev"])]),
        // OpenSSL, where TLS is built in.
        .systemLibrary(name: "COpenSSL", providers: [.apt(["libssl-dev"])]),
        // Sockets, the event loop and the wire format.
        .target(
            name: "RedlockRedis",
            dependencies: [
                "RedlockCore", "CHiredis", "PosixLock", "PrintableText",
                .target(name: "COpenSSL", condition: .when(traits: ["TLS"])),
            ],
            swiftSettings: strict),
        // The client library of PostgreSQL, if the trait is on.
        .systemLibrary(name: "CPostgreSQL", providers: [.apt(["libpq-dev"])]),
        // The client library of MariaDB, if the trait is on.
        .systemLibrary(name: "CMariaDB", providers: [.apt(["libmariadb-dev"])]),
        // Nodes that are SQL servers. Without a trait, nothing depends on it.
        .target(
            name: "RedlockSQL",
            dependencies: [
                "RedlockCore", "RedlockRedis", "PosixLock", "PrintableText",
                .target(name: "CPostgreSQL", condition: .when(traits: ["PostgreSQL"])),
                .target(name: "CMariaDB", condition: .when(traits: ["MySQL"])),
            ],
            swiftSettings: strict),
        // libcurl, if the trait is on.
        .systemLibrary(name: "CCurl", providers: [.apt(["libcurl4-openssl-dev"])]),
        // Nodes that are etcd clusters. Without the trait, nothing depends on it.
        .target(
            name: "RedlockEtcd",
            dependencies: [
                "JSONText", "PrintableText", "RedlockCore", "RedlockRedis",
                .target(name: "CCurl", condition: .when(traits: ["Etcd"])),
            ],
            swiftSettings: strict),
        // A mutex that the thread sanitizer understands.
        .target(name: "PosixLock", swiftSettings: strict),
        // Text from outside, fit for a terminal.
        .target(name: "PrintableText", swiftSettings: strict),
        // The public API.
        .target(
            name: "Redlock",
            dependencies: [
                "RedlockCore", "RedlockRedis", "PosixLock", "PrintableText",
                .target(name: "RedlockSQL", condition: .when(traits: ["PostgreSQL", "MySQL"])),
                .target(name: "RedlockEtcd", condition: .when(traits: ["Etcd"])),
            ],
            swiftSettings: strict),
        // What a node does with a command.
        .target(name: "NodeModel", dependencies: ["RedlockCore"], swiftSettings: strict),
        // Nodes in memory and a clock that tests move.
        .target(
            name: "RedlockTesting", dependencies: ["NodeModel", "PosixLock", "Redlock", "RedlockCore", "RedlockRedis"],
            swiftSettings: strict),
        // JSON, written and read without Foundation.
        .target(name: "JSONText", dependencies: ["PrintableText"], swiftSettings: strict),
        // Random numbers that follow from a seed.
        .target(name: "SeededRandom", swiftSettings: strict),
        // Connections that pass through this process, and what a network may do to them.
        .target(
            name: "TCPProxy",
            dependencies: [
                "CHiredis", "PosixLock", "RedlockRedis", "SeededRandom",
                .target(name: "COpenSSL", condition: .when(traits: ["TLS"])),
            ],
            swiftSettings: strict),
        // What stands in a folder, and folders for a while.
        .target(name: "Folders", swiftSettings: strict),
        // What happens between fork and exec, and the words of the command line.
        .target(name: "CProcess"),
        // Programs started and waited for by process id.
        .target(name: "ChildProcesses", dependencies: ["CProcess", "Folders", "PrintableText"], swiftSettings: strict),
        // What both commands share: arguments, help, completion, the console.
        .target(
            name: "CommandSupport", dependencies: ["CProcess", "JSONText", "PosixLock", "PrintableText"],
            swiftSettings: strict),
        .executableTarget(
            name: "RedlockCLI",
            dependencies: [
                "CommandSupport", "Redlock", "RedlockBench", "RedlockCore", "RedlockDoctor", "ChildProcesses",
                "CProcess",
                "PosixLock", "PrintableText", "RedlockRedis",
                .target(name: "RedlockSQL", condition: .when(traits: ["PostgreSQL", "MySQL"])),
                .target(name: "RedlockEtcd", condition: .when(traits: ["Etcd"])),
            ],
            swiftSettings: strict),
        // Real redis-server processes on this machine, for the demo and the tests.
        .target(
            name: "LocalCluster",
            dependencies: ["ChildProcesses", "Folders", "PosixLock", "RedlockCore", "RedlockRedis"],
            swiftSettings: strict),
        // Real servers of the other stores, for the tests and live runs.
        .target(
            name: "LocalStores",
            dependencies: [
                "ChildProcesses", "Folders", "JSONText", "LocalCluster", "PosixLock", "RedlockRedis",
                .target(name: "RedlockSQL", condition: .when(traits: ["PostgreSQL", "MySQL"])),
            ],
            swiftSettings: strict),
        .executableTarget(
            name: "RedlockDemo", dependencies: ["CommandSupport", "Redlock", "LocalCluster", "PosixLock"],
            swiftSettings: strict),
        // The library beside the bare wire, in one run: what `redlock bench` does.
        .target(
            name: "RedlockBench",
            dependencies: [
                "CHiredis", "ChildProcesses", "LocalCluster", "PosixLock", "PrintableText", "Redlock", "RedlockRedis",
                "RedlockTesting", "TCPProxy",
            ],
            swiftSettings: strict),

        // What `redlock doctor` asks nodes, and what it finds.
        .target(
            name: "RedlockDoctor", dependencies: ["RedlockCore", "RedlockRedis", "PosixLock", "PrintableText"],
            swiftSettings: strict),

        // The core's decisions in a hostile world, judged and replayable.
        .target(
            name: "RedlockSimulation", dependencies: ["JSONText", "NodeModel", "RedlockCore", "SeededRandom"],
            path: "Simulation/Library",
            swiftSettings: strict),
        // The same faults and promises on real servers, networks and processes.
        .systemLibrary(name: "CLivePage", path: "Simulation/LivePage"),
        .target(name: "ClockShim", path: "Simulation/ClockShim"),
        .target(
            name: "RedlockLive",
            dependencies: [
                "Redlock", "RedlockCore", "RedlockRedis", "RedlockSimulation", "LocalCluster", "LocalStores",
                "ChildProcesses", "Folders", "JSONText", "PosixLock", "TCPProxy", "CLivePage",
            ],
            path: "Simulation/Live", swiftSettings: strict),
        .executableTarget(
            name: "redlock-sim",
            dependencies: [
                "CommandSupport", "RedlockSimulation", "RedlockLive", "ChildProcesses", "Folders", "JSONText",
                "PosixLock",
            ],
            path: "Simulation/Command",
            swiftSettings: strict),

        // What tests of several modules need.
        .target(name: "TestSupport", path: "Tests/Support", swiftSettings: strict),
        .testTarget(name: "PrintableTextTests", dependencies: ["PrintableText"], swiftSettings: strict),
        .testTarget(name: "CommandSupportTests", dependencies: ["CommandSupport"], swiftSettings: strict),
        .testTarget(
            name: "RedlockCoreTests", dependencies: ["RedlockCore", "SeededRandom", "TestSupport"],
            swiftSettings: strict),
        .testTarget(
            name: "RedlockRedisTests",
            dependencies: [
                "RedlockRedis", "ChildProcesses", "Folders", "LocalCluster", "PosixLock", "PrintableText",
                "TestSupport",
            ],
            swiftSettings: strict),
        .testTarget(
            name: "RedlockSQLTests", dependencies: ["RedlockCore", "RedlockRedis", "RedlockSQL"], swiftSettings: strict
        ),
        .testTarget(
            name: "RedlockEtcdTests", dependencies: ["JSONText", "RedlockCore", "RedlockEtcd", "RedlockRedis"],
            swiftSettings: strict),
        .testTarget(
            name: "SimulationTests",
            dependencies: [
                "RedlockSimulation", "RedlockCore", "RedlockRedis", "ChildProcesses", "Folders", "JSONText",
                "LocalCluster", "NodeModel", "TestSupport", "redlock-sim",
            ],
            swiftSettings: strict),
        .testTarget(
            name: "LiveTests",
            dependencies: [
                "Redlock", "RedlockLive", "RedlockSimulation", "ChildProcesses", "Folders", "JSONText", "LocalCluster",
                "PosixLock", "TCPProxy", "TestSupport", "redlock-sim",
            ],
            swiftSettings: strict),
        // On the containers of docker-compose.yml, when .ci/compose has brought them up.
        .testTarget(
            name: "ComposeTests",
            dependencies: ["Redlock", "ChildProcesses", "LocalCluster", "PosixLock", "TestSupport"],
            swiftSettings: strict),
        .testTarget(
            name: "RedlockTests", dependencies: ["Redlock", "RedlockCore", "RedlockRedis", "PosixLock"],
            swiftSettings: strict),
        .testTarget(
            name: "RedlockBenchTests",
            dependencies: ["RedlockBench", "RedlockCore", "RedlockRedis", "LocalCluster", "TCPProxy", "TestSupport"],
            swiftSettings: strict),
        .testTarget(
            name: "RedlockDoctorTests", dependencies: ["RedlockDoctor", "RedlockCore", "RedlockRedis"],
            swiftSettings: strict),
        .testTarget(
            name: "RedlockTestingTests", dependencies: ["PosixLock", "Redlock", "RedlockTesting"], swiftSettings: strict
        ),
        .target(name: "StopShim", path: "Tests/StopShim"),
        // A process that takes locks: the integration tests start several of them.
        .executableTarget(
            name: "LockWorker", dependencies: ["ChildProcesses", "LocalCluster", "PosixLock", "Redlock"],
            path: "Tests/LockWorker",
            swiftSettings: strict),
        .testTarget(
            name: "IntegrationTests",
            dependencies: [
                "Redlock", "ChildProcesses", "Folders", "LocalCluster", "LocalStores", "PosixLock", "RedlockCLI",
                "RedlockDemo",
                "JSONText", "RedlockDoctor", "RedlockTesting", "TCPProxy", "TestSupport", "LockWorker", "redlock-sim",
                .target(name: "RedlockSQL", condition: .when(traits: ["PostgreSQL", "MySQL"])),
                .target(name: "RedlockEtcd", condition: .when(traits: ["Etcd"])),
            ],
            swiftSettings: strict),
    ]
)

// SwiftPM builds all tests or none. These take a third of a build, and the code that they test does not depend on traits
// or system libraries. So .ci/test leaves them out of the builds that differ only in those.
if Context.environment["REDLOCK_WIRE_TESTS_ONLY"] != nil {
    let portable = [
        "CommandSupportTests", "PrintableTextTests", "RedlockCoreTests", "RedlockDoctorTests", "RedlockTestingTests",
        "SimulationTests",
    ]
    package.targets.removeAll { portable.contains($0.name) }
}

// For .ci/fuzz. libFuzzer has the `main`, so this target links only with it.
if Context.environment["REDLOCK_FUZZER"] != nil {
    package.targets.append(
        .executableTarget(
            name: "Fuzzer", dependencies: ["CommandSupport", "Redlock", "RedlockDoctor"], path: "Tests/Fuzzer",
            swiftSettings: [.unsafeFlags(["-parse-as-library"])]))
}
