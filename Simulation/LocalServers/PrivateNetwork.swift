internal import RedlockPlatform

/// The network namespace in which `make test-failovers` runs its tests as root.
///
/// All servers listen on 127.0.0.1, so an address does not show which server has opened a connection. In this
/// namespace, each server therefore runs with its port as its group ID, which firewall rules can match.
package enum PrivateNetwork {
    package static let isEntered = environmentVariable("REDLOCK_TEST_NETWORK") == "private"
}
