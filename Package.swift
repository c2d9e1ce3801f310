// swift-tools-version: 6.3
import PackageDescription

// Every name begins with Redlock or CRedlock, because SwiftPM refuses two targets of one name in a dependency graph.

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

let base: [Target.Dependency] = ["RedlockCore", "RedlockIO", "RedlockPlatform", "RedlockText"]
let openSSL = Target.Dependency.target(name: "CRedlockOpenSSL", condition: .when(traits: ["TLS"]))
let sql = Target.Dependency.target(name: "RedlockSQL", condition: .when(traits: ["PostgreSQL", "MySQL"]))
let etcd = Target.Dependency.target(name: "RedlockEtcd", condition: .when(traits: ["Etcd"]))

/// What a user of the library compiles.
let library: [Target] = [
    // The decisions. It imports nothing.
    .target(name: "RedlockCore"),
    // Encodes, escapes and formats text. It does no I/O.
    .target(name: "RedlockText"),
    // The C library, and all that differs between operating systems.
    .target(
        name: "RedlockPlatform", dependencies: [.target(name: "CRedlockLinux", condition: .when(platforms: [.linux]))]),
    // Reads the settings that the library and the command share, from the environment and the configuration file.
    .target(name: "RedlockSettings", dependencies: ["RedlockPlatform", "RedlockText"]),
    // What the transports of all stores share: the event loop, addresses and clocks.
    .target(name: "RedlockIO", dependencies: ["RedlockCore", "RedlockPlatform", "RedlockText"]),
    .target(name: "RedlockRedis", dependencies: base + ["CRedlockHiredis", openSSL]),
    .target(
        name: "RedlockSQL",
        dependencies: base + [
            .target(name: "CRedlockPostgreSQL", condition: .when(traits: ["PostgreSQL"])),
            .target(name: "CRedlockMariaDB", condition: .when(traits: ["MySQL"])),
        ]),
    .target(
        name: "RedlockEtcd",
        dependencies: base + ["RedlockJSON", .target(name: "CRedlockCurl", condition: .when(traits: ["Etcd"]))]),
    .target(name: "RedlockJSON", dependencies: ["RedlockText"]),
    // The decisions of jobs: which run is due, and what the nodes remember of it.
    .target(name: "RedlockJobs", dependencies: ["RedlockCore", "RedlockJSON"]),
    // The public API, and the driver of the core.
    .target(name: "Redlock", dependencies: base + ["RedlockJobs", "RedlockRedis", "RedlockSettings", sql, etcd]),
    .target(name: "RedlockAdmin", dependencies: base + ["Redlock", "RedlockJobs", "RedlockRedis", sql, etcd]),
    // What a node does with a command, for nodes in memory and for the simulator.
    .target(name: "RedlockNodeModel", dependencies: ["RedlockCore"]),
    .target(name: "RedlockTesting", dependencies: base + ["Redlock", "RedlockNodeModel"]),

    .systemLibrary(name: "CRedlockLinux"),
    .systemLibrary(
        name: "CRedlockHiredis", pkgConfig: isLinux ? nil : "hiredis",
        providers: [.apt(["libhiredis-dev"]), .brew(["hiredis"])]),
    .systemLibrary(
        name: "CRedlockOpenSSL", pkgConfig: isLinux ? nil : "openssl",
        providers: [.apt(["libssl-dev"]), .brew(["openssl"])]),
    .systemLibrary(name: "CRedlockPostgreSQL", providers: [.apt(["libpq-dev"])]),
    .systemLibrary(name: "CRedlockMariaDB", providers: [.apt(["libmariadb-dev"])]),
    .systemLibrary(name: "CRedlockCurl", providers: [.apt(["libcurl4-openssl-dev"])]),
]

let command: [Target] = [
    // What happens between fork and exec.
    .target(name: "CRedlockProcess"),
    // Child processes.
    .target(name: "RedlockHost", dependencies: ["CRedlockProcess", "RedlockPlatform", "RedlockText"]),
    // Arguments, help, completion and the console.
    .target(
        name: "RedlockCommandSupport",
        dependencies: [
            "CRedlockProcess", "RedlockIO", "RedlockJSON", "RedlockPlatform", "RedlockSettings", "RedlockText",
        ]),
    .target(
        name: "RedlockCLI",
        dependencies: base + [
            "CRedlockProcess", "Redlock", "RedlockAdmin", "RedlockCommandSupport", "RedlockHost", "RedlockJobs",
            "RedlockJSON", "RedlockRedis", "RedlockSettings",
        ]),
    .executableTarget(name: "RedlockMain", dependencies: ["RedlockCLI"]),
]

/// The scenarios that the simulator needs outside of this repository: those that run by name, and the workloads of some
/// mutants.
let embeddedScenarios = [
    "well-known/failover", "well-known/kleppmann-clock-jump", "well-known/kleppmann-pause",
    "well-known/restart-without-persistence",
    "load/acquires-beside-leases", "load/burst", "load/extension-in-burst", "load/many-leases", "load/slow-turns",
    "fencing/raise-after-expiry", "load/urgent-extensions", "load/wait-ends-during-attempt",
    "slow/late-grant-of-old-primary", "slow/refused-release",
]

let simulation: [Target] = [
    .target(
        name: "RedlockSimulation",
        dependencies: [
            "RedlockCommandSupport", "RedlockCore", "RedlockJobs", "RedlockJSON", "RedlockNodeModel", "RedlockPlatform",
            "RedlockText",
        ],
        path: "Simulation/Library", resources: embeddedScenarios.map { .embedInCode("../Scenarios/\($0).sim") }),
    // Real servers of every store on this machine, and a proxy that disturbs connections to them.
    .target(
        name: "RedlockServers",
        dependencies: base + ["CRedlockLinux", "RedlockHost", "RedlockJSON", "RedlockRedis", sql, openSSL],
        path: "Simulation/LocalServers",
        linkerSettings: ["ssl", "crypto"].map { .linkedLibrary($0, .when(traits: ["TLS"])) }),
    // The simulator's faults on those servers.
    .target(
        name: "RedlockLive", dependencies: ["CRedlockLivePage", "RedlockAdmin", "RedlockServers", "RedlockSimulation"],
        path: "Simulation/Live"),
    .systemLibrary(name: "CRedlockLivePage", path: "Simulation/LivePage"),
    .target(name: "CRedlockClockShim", path: "Simulation/ClockShim"),
    .executableTarget(
        name: "RedlockSimulator", dependencies: ["RedlockCommandSupport", "RedlockLive"], path: "Simulation/Command"),
]

/// Programs that exercise the library, and do not ship.
let tools: [Target] = [
    .executableTarget(
        name: "RedlockDemo", dependencies: ["Redlock", "RedlockAdmin", "RedlockCommandSupport", "RedlockServers"],
        path: "Tests/Tools/Demo"),
    .executableTarget(
        name: "RedlockLockWorker", dependencies: ["Redlock", "RedlockServers"], path: "Tests/Tools/LockWorker"),
    .executableTarget(
        name: "RedlockBenchmarks",
        dependencies: ["RedlockAdmin", "RedlockCommandSupport", "RedlockServers", "RedlockTesting"],
        path: "Tests/Tools/Benchmarks"),
]

let tests: [Target] = [
    // A test target, because it imports Testing, which the static standard library lacks.
    .testTarget(
        name: "RedlockTestSupport", dependencies: ["RedlockIO", "RedlockPlatform"], path: "Tests/Support",
        exclude: ["empty.conf"]),
    .testTarget(
        name: "RedlockCoreTests",
        dependencies: ["RedlockAdmin", "RedlockNodeModel", "RedlockTestSupport"],
        path: "Tests/Core"),
    .testTarget(
        name: "RedlockAPITests", dependencies: ["RedlockAdmin", "RedlockTestSupport", "RedlockTesting"],
        path: "Tests/API"),
    // One file, compiled with the settings of two kinds of packages that depend on this one.
    .testTarget(
        name: "RedlockConsumerTests", dependencies: ["RedlockTestSupport", "RedlockTesting"],
        path: "Tests/Consumer/Default", swiftSettings: []),
    .testTarget(
        name: "RedlockNonsendingConsumerTests", dependencies: ["RedlockTestSupport", "RedlockTesting"],
        path: "Tests/Consumer/Nonsending", swiftSettings: [.enableUpcomingFeature("NonisolatedNonsendingByDefault")]),
    .testTarget(
        name: "RedlockStoreTests",
        dependencies: [
            "RedlockAdmin", "RedlockEtcd", "RedlockLive", "RedlockSQL", "RedlockTestSupport", "RedlockTesting",
        ],
        path: "Tests/Stores"),
    .testTarget(
        name: "RedlockCommandTests", dependencies: ["RedlockIntegrationSupport"],
        path: "Tests/Command", exclude: ["messages.txt", "Upgrades/Fixtures"]),
    .testTarget(
        name: "RedlockSimulationTests", dependencies: ["RedlockSimulator", "RedlockTestSupport"],
        path: "Tests/Simulation", exclude: ["Live"]),
    .testTarget(
        name: "RedlockLiveTests", dependencies: ["RedlockSimulationTests"], path: "Tests/Simulation/Live",
        exclude: ["textbook-lock.py"]),
    .testTarget(
        name: "RedlockIntegrationTests", dependencies: ["RedlockIntegrationSupport"], path: "Tests/Integration",
        exclude: ["Support"]),
    // Servers and programs, for the integration tests and those of the command.
    .testTarget(
        name: "RedlockIntegrationSupport",
        dependencies: [
            "RedlockBenchmarks", "RedlockCLI", "RedlockDemo", "RedlockLockWorker", "RedlockMain", "RedlockSimulator",
            "RedlockTestSupport", "RedlockTesting",
        ], path: "Tests/Integration/Support"),
]

let package = Package(
    name: "redlock",
    platforms: [.macOS(.v15)],
    products: [
        .library(name: "Redlock", targets: ["Redlock"]),
        // Who holds a lock, and how to take it away.
        .library(name: "RedlockAdmin", targets: ["RedlockAdmin"]),
        // Nodes in memory, for the tests of code that locks.
        .library(name: "RedlockTesting", targets: ["RedlockTesting"]),
        .executable(name: "redlock", targets: ["RedlockMain"]),
    ],
    traits: [
        .trait(name: "TLS", description: "rediss:// URLs, by OpenSSL 3 or 4 (libssl-dev)"),
        .trait(name: "PostgreSQL", description: "postgres:// nodes, by libpq 14 or later (libpq-dev)"),
        .trait(name: "MySQL", description: "mysql:// nodes, by MariaDB's client library (libmariadb-dev)"),
        .trait(name: "Etcd", description: "etcd:// nodes, by libcurl (libcurl4-openssl-dev)"),
        .default(enabledTraits: []),
    ],
    targets: library + command
)

// The tools and most tests need /proc, LD_PRELOAD or timers of Linux.
if isLinux {
    package.targets += simulation + tools + tests
    package.products += [
        .executable(name: "redlock-bench", targets: ["RedlockBenchmarks"]),
        .executable(name: "redlock-demo", targets: ["RedlockDemo"]),
        .executable(name: "redlock-sim", targets: ["RedlockSimulator"]),
        // `redlock-sim live` preloads it into servers whose clock is to be wrong. Only a product can be a shared
        // library.
        .library(name: "redlock-clock", type: .dynamic, targets: ["CRedlockClockShim"]),
    ]
} else {
    package.targets += tests.filter { ["RedlockAPITests", "RedlockTestSupport"].contains($0.name) }
}

for target in package.targets where !target.name.hasPrefix("C") && target.swiftSettings == nil {
    target.swiftSettings = strict
}

// `swift test --filter` compiles every target, whatever it runs. So the Makefile names a tier.
switch Context.environment["REDLOCK_TEST_TIER"] {
case "serverless":
    let names = ["RedlockAPITests", "RedlockCoreTests", "RedlockTestSupport"]
    package.targets = library + tests.filter { names.contains($0.name) }
    package.products.removeAll { !$0.name.hasPrefix("Redlock") }
case "traits":
    // No package trait changes what these tests do.
    package.targets.removeAll { $0.name == "RedlockCoreTests" }
case nil: break
case let tier?: fatalError("REDLOCK_TEST_TIER is '\(tier)'; it must be 'serverless' or 'traits'")
}

// Simulations are ten times as fast with optimisation, which pays if the build starts from nothing; see .ci/build-flags.
if Context.environment["REDLOCK_TEST_OPTIMISED"] != nil {
    let simulates = Context.environment["REDLOCK_TEST_TIER"] == nil
    let names = ["RedlockCore", "RedlockNodeModel"] + (simulates ? ["RedlockSimulation"] : [])
    for target in package.targets where names.contains(target.name) {
        target.swiftSettings?.append(.unsafeFlags(["-O", "-assert-config", "Debug"], .when(configuration: .debug)))
    }
}

// `redlock-sim mutants` builds with changed copies of the core, the jobs and the node model.
if let folder = Context.environment["REDLOCK_MUTATED_SOURCES"] {
    for target in package.targets where ["RedlockCore", "RedlockJobs", "RedlockNodeModel"].contains(target.name) {
        target.path = "\(folder)/\(target.name)"
    }
    package.targets.removeAll { $0.isTest }
}

// For .ci/checks/fuzz. libFuzzer has the `main`, so this target links only with it.
if Context.environment["REDLOCK_FUZZER"] != nil {
    package.targets.append(
        .executableTarget(
            name: "RedlockFuzzer", dependencies: ["RedlockCLI"], path: "Tests/Tools/Fuzzer",
            swiftSettings: [.unsafeFlags(["-parse-as-library"])]))
}
