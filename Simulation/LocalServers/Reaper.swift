package import RedlockHost
internal import RedlockPlatform

/// Ensures that no server and no folder outlives this process, even after a crash.
///
/// A small shell script reads from a socket, over which this process reports each server process that starts or exits.
/// The socket closes when ``dismiss()`` is called or this process exits. The shell then kills the remaining processes
/// and their process groups by ID, and removes the folder.
package final class Reaper: Sendable {
    private static let script = """
        living=' '
        while read -r word id; do
          case $word in
            start) living="$living$id " ;;
            end) case $living in *" $id "*) living="${living%%" $id "*} ${living#*" $id "}" ;; esac ;;
          esac
        done
        for id in $living; do kill -9 "$id" "-$id"; done
        rm -rf "$1"
        """

    private let socket: Int32
    private let shell: ChildProcess
    private let isDismissed = Locked(false)

    package init(folder: String) throws(ChildProcess.SpawnError) {
        let (childEnd, ownEnd) = try socketPair()
        defer { close(childEnd) }
        shell = try ChildProcess(["/bin/sh", "-c", Self.script, "reaper", folder], input: childEnd)
        socket = ownEnd
    }

    package func started(_ process: ChildProcess) { tell("start \(process.id)\n") }
    package func forget(_ process: ChildProcess) { tell("end \(process.id)\n") }

    /// Dismisses the shell, and waits until it has cleaned up.
    package func dismiss() {
        let isFirst = isDismissed.withLock { isDismissed in
            defer { isDismissed = true }
            return !isDismissed
        }
        guard isFirst else { return }
        close(socket)
        shell.wait()
    }

    private func tell(_ line: String) {
        _ = unsafe [UInt8](line.utf8).withUnsafeBytes {
            unsafe send(socket, $0.baseAddress, $0.count, Int32(MSG_NOSIGNAL))
        }
    }
}
