import RedlockCLI

@main
enum Main {
    static func main() { RedlockCommand.main() }
}
