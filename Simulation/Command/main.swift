import RedlockCommandSupport
import RedlockLive
import RedlockPlatform
import RedlockSimulation

do {
    // A live run starts this program again for each client process, with a hidden first argument that is not for users.
    if CommandLine.arguments.dropFirst().first == ClientProcess.verb {
        try await ClientProcess.run(CommandLine.arguments.dropFirst(2).first ?? "")
        exit(ExitCode.asExpected.rawValue)
    }
    exit(try await RedlockSim.program.run(Array([[UInt8]](of: CommandLine.self).dropFirst())))
} catch let error where error is File.Failure || error is LiveError || error is Patch.Misfit {
    Console.complain("redlock-sim: \(error)")
    // A signal can make the start of a live run fail, and that is no mistake in the command line.
    let code: ExitCode = Interruption.isWanted ? .inconclusive : .usage
    exit(code.rawValue)
} catch {
    Console.complain("redlock-sim: internal error: \(error)")
    exit(ExitCode.internal.rawValue)
}
