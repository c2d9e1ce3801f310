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

#if os(Linux)
let isLinux = true
#else
let isLinux = false
#endif

let package = Package(
    name: "redlock",
    platforms: [.macOS(.v15)],
    products: [
        .library(name: "Redlock", targets: ["Redlock"]),
        // Nodes in memory, for the tests of code that locks.
        .library(name: "RedlockTesting", targets: ["RedlockTesting"]),
        .executable(name: "redlock", targets: ["RedlockMain"]),
        .executable(name: "redlock-bench", targets: ["Benchmarks"]),
        .executable(name: "redlock-demo", targets: ["RedlockDemo"]),
        .executable(name: "redlock-sim", targets: ["redlock-sim"]),
        // Preloaded into servers whose clock is to be off, by `redlock-sim live`.
        .library(name: "ClockShim", type: .dynamic, targets: ["ClockShim"]),
        // Preloaded into programs that a test stops at a certain moment.
        .library(name: "StopShim", type: .dynamic, targets: ["StopShim"]),
        // Preloaded into programs whose system calls a test disturbs.
        .library(name: "FaultShim", type: .dynamic, targets: ["FaultShim"]),
        // Preloaded into programs whose file system hangs.
        .library(name: "HangShim", type: .dynamic, targets: ["HangShim"]),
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
        // epoll and other declarations that the Glibc module lacks.
        .systemLibrary(name: "CLinux"),
        // The C library, and all that differs between operating systems: waiting, sockets, clocks, threads and mutexes.
        .target(
            name: "Platform", dependencies: [.target(name: "CLinux", condition: .when(platforms: [.linux]))],
            swiftSettings: strict),
        // What the links of all stores share: the event loop, addresses, clocks and the seam.
        .target(
            name: "NodeLinks", dependencies: ["Platform", "PrintableText", "RedlockCore"],
            swiftSettings: strict),
        // hiredis. On Linux, the compiler finds it without help.
        .systemLibrary(
            name: "CHiredis", pkgConfig: isLinux ? nil : "hiredis",
            providers: [.apt(["libhiredis-dev"]), .brew(["hiredis"])]),
        // OpenSSL, where TLS is built in.
        .systemLibrary(name: "COpenSSL", providers: [.apt(["libssl-dev"])]),
        // Nodes that are Redis servers: connections, the wire format, scripts and their answers.
        .target(
            name: "RedlockRedis",
            dependencies: [
                "CHiredis", "NodeLinks", "Platform", "PrintableText", "RedlockCore",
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
                "NodeLinks", "Platform", "PrintableText", "RedlockCore",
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
                "JSONText", "NodeLinks", "Platform", "PrintableText", "RedlockCore",
                .target(name: "CCurl", condition: .when(traits: ["Etcd"])),
            ],
            swiftSettings: strict),
        // Text from outside, fit for a terminal.
        .target(name: "PrintableText", swiftSettings: strict),
        // The public API.
        .target(
            name: "Redlock",
            dependencies: [
                "NodeLinks", "Platform", "PrintableText", "RedlockCore", "RedlockRedis",
                .target(name: "RedlockSQL", condition: .when(traits: ["PostgreSQL", "MySQL"])),
                .target(name: "RedlockEtcd", condition: .when(traits: ["Etcd"])),
            ],
            swiftSettings: strict),
        // What a node does with a command.
        .target(name: "NodeModel", dependencies: ["RedlockCore"], swiftSettings: strict),
        // Nodes in memory and a clock that tests move.
        .target(
            name: "RedlockTesting", dependencies: ["NodeLinks", "NodeModel", "Platform", "Redlock", "RedlockCore"],
            swiftSettings: strict),
        // JSON, written and read without Foundation.
        .target(name: "JSONText", dependencies: ["PrintableText"], swiftSettings: strict),
        // Random numbers that follow from a seed.
        .target(name: "SeededRandom", swiftSettings: strict),
        // Connections that pass through this process, and what a network may do to them.
        .target(
            name: "TCPProxy",
            dependencies: [
                "CLinux", "NodeLinks", "Platform", "SeededRandom",
                .target(name: "COpenSSL", condition: .when(traits: ["TLS"])),
            ],
            swiftSettings: strict, linkerSettings: ["ssl", "crypto"].map { .linkedLibrary($0, .when(traits: ["TLS"])) }),
        // What happens between fork and exec, and the words of the command line.
        .target(name: "CProcess"),
        // Child processes and folders, without Foundation.
        .target(name: "HostSystem", dependencies: ["CProcess", "Platform", "PrintableText"], swiftSettings: strict),
        // What both commands share: arguments, help, completion, the console.
        .target(
            name: "CommandSupport", dependencies: ["CProcess", "JSONText", "Platform", "PrintableText"],
            swiftSettings: strict),
        .executableTarget(name: "RedlockMain", dependencies: ["RedlockCLI"], swiftSettings: strict),
        // The command. It is a library, because the benchmarks share its options and its handling of signals.
        .target(
            name: "RedlockCLI",
            dependencies: [
                "CProcess", "CommandSupport", "HostSystem", "NodeLinks", "Platform", "PrintableText", "Redlock",
                "RedlockCore", "RedlockDoctor", "RedlockRedis",
                .target(name: "RedlockSQL", condition: .when(traits: ["PostgreSQL", "MySQL"])),
                .target(name: "RedlockEtcd", condition: .when(traits: ["Etcd"])),
            ],
            swiftSettings: strict),
        // Real servers of every store on this machine, for the demo, the tests and live runs.
        .target(
            name: "LocalCluster",
            dependencies: [
                "HostSystem", "JSONText", "NodeLinks", "Platform", "RedlockCore", "RedlockRedis",
                .target(name: "RedlockSQL", condition: .when(traits: ["PostgreSQL", "MySQL"])),
            ],
            swiftSettings: strict),
        .executableTarget(
            name: "RedlockDemo", dependencies: ["CommandSupport", "LocalCluster", "Platform", "Redlock"],
            swiftSettings: strict),
        // The library beside the bare wire, in one run: what `redlock bench` does.
        .executableTarget(
            name: "Benchmarks",
            dependencies: [
                "CHiredis", "CLinux", "CommandSupport", "HostSystem", "JSONText", "LocalCluster", "NodeLinks",
                "Platform",
                "PrintableText", "Redlock", "RedlockCLI", "RedlockCore", "RedlockRedis", "RedlockTesting", "TCPProxy",
            ],
            swiftSettings: strict),

        // What `redlock doctor` asks nodes, and what it finds.
        .target(
            name: "RedlockDoctor",
            dependencies: ["NodeLinks", "Platform", "PrintableText", "RedlockCore", "RedlockRedis"],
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
                "CLivePage", "HostSystem", "JSONText", "LocalCluster", "NodeLinks", "Platform", "Redlock",
                "RedlockCore", "RedlockRedis", "RedlockSimulation", "SeededRandom", "TCPProxy",
            ],
            path: "Simulation/Live", swiftSettings: strict),
        .systemLibrary(name: "CCounters", path: "Simulation/Counters"),
        .executableTarget(
            name: "redlock-sim",
            dependencies: [
                "CCounters", "CommandSupport", "HostSystem", "JSONText", "Platform", "RedlockLive", "RedlockSimulation",
            ],
            path: "Simulation/Command",
            swiftSettings: strict),

        // What tests of several modules need.
        .target(name: "TestSupport", dependencies: ["Platform"], path: "Tests/Support", swiftSettings: strict),
        .testTarget(
            name: "PlatformTests", dependencies: ["HostSystem", "Platform", "TestSupport"], swiftSettings: strict),
        .testTarget(name: "PrintableTextTests", dependencies: ["PrintableText"], swiftSettings: strict),
        .testTarget(name: "CommandSupportTests", dependencies: ["CommandSupport", "Platform"], swiftSettings: strict),
        .testTarget(
            name: "RedlockCoreTests",
            dependencies: ["HostSystem", "NodeModel", "RedlockCore", "SeededRandom", "TestSupport"],
            swiftSettings: strict),
        .testTarget(
            name: "NodeLinksTests",
            dependencies: ["HostSystem", "NodeLinks", "Platform", "PrintableText", "TestSupport"],
            swiftSettings: strict),
        .testTarget(
            name: "RedlockRedisTests",
            dependencies: ["HostSystem", "LocalCluster", "NodeLinks", "RedlockCore", "RedlockRedis", "TestSupport"],
            swiftSettings: strict),
        .testTarget(
            name: "RedlockSQLTests", dependencies: ["NodeLinks", "RedlockCore", "RedlockSQL"], swiftSettings: strict
        ),
        .testTarget(
            name: "RedlockEtcdTests", dependencies: ["JSONText", "NodeLinks", "RedlockCore", "RedlockEtcd"],
            swiftSettings: strict),
        .testTarget(
            name: "SimulationTests",
            dependencies: [
                "HostSystem", "JSONText", "LocalCluster", "NodeModel", "Platform", "RedlockCore", "RedlockSimulation",
                "TestSupport", "redlock-sim",
            ],
            swiftSettings: strict),
        .testTarget(
            name: "LiveTests",
            dependencies: [
                "HostSystem", "JSONText", "LocalCluster", "Platform", "Redlock", "RedlockLive", "RedlockSimulation",
                "TCPProxy", "TestSupport", "redlock-sim",
            ],
            swiftSettings: strict),
        // Every store against the node model, answer by answer.
        .testTarget(
            name: "NodeContract",
            dependencies: [
                "HostSystem", "LocalCluster", "NodeLinks", "NodeModel", "Platform", "Redlock", "RedlockCore",
                "RedlockLive", "RedlockRedis", "RedlockTesting", "SeededRandom", "TestSupport",
            ], swiftSettings: strict),
        // On the containers of docker-compose.yml, when .ci/compose has brought them up.
        .testTarget(
            name: "ComposeTests",
            dependencies: ["HostSystem", "LocalCluster", "Platform", "Redlock", "TestSupport"],
            swiftSettings: strict),
        .testTarget(
            name: "RedlockTests", dependencies: ["NodeLinks", "Platform", "Redlock", "RedlockCore"],
            swiftSettings: strict),
        .testTarget(
            name: "BenchmarksTests",
            dependencies: [
                "Benchmarks", "LocalCluster", "NodeLinks", "RedlockCLI", "RedlockCore", "RedlockRedis", "TCPProxy",
                "TestSupport",
            ],
            swiftSettings: strict),
        .testTarget(
            name: "RedlockDoctorTests", dependencies: ["NodeLinks", "RedlockCore", "RedlockDoctor", "RedlockRedis"],
            swiftSettings: strict),
        .testTarget(
            name: "RedlockTestingTests", dependencies: ["Platform", "Redlock", "RedlockTesting", "TestSupport"],
            swiftSettings: strict
        ),
        .target(name: "StopShim", path: "Tests/StopShim"),
        .target(name: "FaultShim", path: "Tests/FaultShim"),
        .target(name: "HangShim", path: "Tests/HangShim"),
        // A process that takes locks: the integration tests start several of them.
        .executableTarget(
            name: "LockWorker", dependencies: ["HostSystem", "LocalCluster", "Platform", "Redlock"],
            path: "Tests/LockWorker",
            swiftSettings: strict),
        .testTarget(
            name: "IntegrationTests",
            dependencies: [
                "HostSystem", "JSONText", "LocalCluster", "LockWorker", "NodeLinks", "Platform", "Redlock",
                "RedlockCLI", "RedlockCore", "RedlockDemo", "RedlockDoctor", "RedlockMain", "RedlockRedis",
                "RedlockTesting", "TCPProxy", "TestSupport", "redlock-sim",
                .target(name: "RedlockSQL", condition: .when(traits: ["PostgreSQL", "MySQL"])),
                .target(name: "RedlockEtcd", condition: .when(traits: ["Etcd"])),
            ],
            swiftSettings: strict),
    ]
)

// The tools that need /proc, LD_PRELOAD or timers of Linux, and the tests that use them or Linux's own programs.
if !isLinux {
    let linuxOnly = [
        "Benchmarks", "CLivePage", "ClockShim", "FaultShim", "HangShim", "LockWorker", "RedlockLive", "StopShim",
        "TCPProxy",
        "redlock-bench", "redlock-sim",
        "BenchmarksTests", "ComposeTests", "IntegrationTests", "LiveTests", "NodeContract", "NodeLinksTests",
        "RedlockRedisTests", "SimulationTests",
    ]
    package.products.removeAll { linuxOnly.contains($0.name) }
    package.targets.removeAll { linuxOnly.contains($0.name) }
}

// SwiftPM builds all tests or none. These take a third of a build, and the code that they test does not depend on traits
// or system libraries. So .ci/test leaves them out of the builds that differ only in those.
if Context.environment["REDLOCK_WIRE_TESTS_ONLY"] != nil {
    let portable = [
        "CommandSupportTests", "PrintableTextTests", "RedlockCoreTests", "RedlockDoctorTests", "RedlockTestingTests",
        "SimulationTests",
    ]
    package.targets.removeAll { portable.contains($0.name) }
}

// For `redlock-sim mutate`: its copy of the core, and the tests that need no servers.
if Context.environment["REDLOCK_MUTATED_CORE"] != nil {
    package.targets.first { $0.name == "RedlockCore" }?.path = ".build-mutation/core"
    let quick = ["RedlockCoreTests", "RedlockTestingTests", "RedlockTests"]
    package.targets.removeAll { $0.isTest && !quick.contains($0.name) }
}

// For .ci/branches: only the core counts its branches.
if Context.environment["REDLOCK_COUNTED_CORE"] != nil,
    let core = package.targets.first(where: { $0.name == "RedlockCore" })
{
    core.swiftSettings = strict + [.unsafeFlags(["-profile-generate", "-profile-coverage-mapping"])]
    core.linkerSettings = [.unsafeFlags(["-profile-generate"])]
}

// For .ci/fuzz. libFuzzer has the `main`, so this target links only with it.
if Context.environment["REDLOCK_FUZZER"] != nil {
    package.targets.append(
        .executableTarget(
            name: "Fuzzer",
            dependencies: [
                "CommandSupport", "JSONText", "NodeLinks", "PrintableText", "Redlock", "RedlockCore", "RedlockDoctor",
                "RedlockRedis",
            ], path: "Tests/Fuzzer",
            swiftSettings: [.unsafeFlags(["-parse-as-library"])]))
}
