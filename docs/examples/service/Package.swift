// swift-tools-version: 6.3
import PackageDescription

let package = Package(
    name: "reporter",
    platforms: [.macOS(.v15)],
    dependencies: [
        // In your own package: the URL of the repository, and a branch or a version.
        .package(name: "redlock", path: "../../.."),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.13.0"),
        .package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.7.3"),
        .package(url: "https://github.com/swhitty/FlyingFox", from: "0.27.1"),
    ],
    targets: [
        .executableTarget(
            name: "Reporter",
            dependencies: [
                .product(name: "Redlock", package: "redlock"),
                .product(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "Metrics", package: "swift-metrics"),
                .product(name: "Tracing", package: "swift-distributed-tracing"),
                .product(name: "FlyingFox", package: "FlyingFox"),
            ])
    ]
)
