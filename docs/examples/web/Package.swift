// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "invoices",
    platforms: [.macOS(.v15)],
    dependencies: [
        // In your own package: the URL of the repository, and a branch or a version.
        .package(name: "redlock", path: "../../.."),
        .package(url: "https://github.com/hummingbird-project/hummingbird", from: "2.28.1"),
    ],
    targets: [
        .executableTarget(
            name: "Invoices",
            dependencies: [
                .product(name: "Hummingbird", package: "hummingbird"),
                .product(name: "Redlock", package: "redlock"),
            ])
    ]
)
