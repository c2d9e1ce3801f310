import RedlockTestSupport
import Testing

@testable import RedlockCore

@Suite(.throttled(.computation))
struct StoredValueTests {
    private func value(_ text: String) -> StoredValue { StoredValue([UInt8](text.utf8)) }

    @Test("an owner ID is read from its digits")
    func digits() {
        var generator: any RandomNumberGenerator = SplitMix64(seed: 1)
        for _ in 0..<100 {
            let ownerID = OwnerID(using: &generator)
            #expect(OwnerID([UInt8](ownerID.description.utf8)) == ownerID)
        }
        let digits = "0123456789abcdef0123456789abcdef01234567"
        #expect(OwnerID([UInt8](digits.utf8))?.description == digits)
        for text in ["", String(digits.dropLast()), digits + "0", digits.uppercased(), "g" + digits.dropFirst()] {
            #expect(OwnerID([UInt8](text.utf8)) == nil, "\(text)")
        }
    }

    @Test("a value is an owner ID with or without a label; anything else belongs to others")
    func values() {
        let ownerID = OwnerID(number: 7)
        #expect(value("\(ownerID)") == .lock(ownerID, label: ""))
        #expect(value("\(ownerID) web-3 pid=7") == .lock(ownerID, label: "web-3 pid=7"))
        let longest = String(repeating: "x", count: Limits.labelBytes)
        #expect(value("\(ownerID) \(longest)y") == .lock(ownerID, label: longest + "…"))
        for text in ["", "foreign", "\(ownerID)x", "redlock:readers \(ownerID)", "redlock:permits x\n", "redlock:done"]
        {
            #expect(value(text) == .other([UInt8](text.utf8)), "\(text)")
        }
    }

    @Test("A reader or semaphore key is parsed with its holder entries, and counts as foreign without them")
    func sharedHolders() {
        let row = StoredValue.SharedHolder(ownerID: OwnerID(number: 1), label: "web-1")
        func stored(_ text: String, _ sharedHolders: [StoredValue.SharedHolder]) -> StoredValue? {
            KeyReport(stored: text.utf8, sharedHolders: sharedHolders, remaining: .seconds(1)).value
        }
        #expect(stored("redlock:readers", [row])?.holders == [.lock(row.ownerID, label: "web-1")])
        #expect(stored("redlock:permits 3", [row]) == .sharedHolders(.permit(of: 3), [row]))
        #expect(stored("redlock:readers", []) == .other([UInt8]("redlock:readers".utf8)))
        #expect(stored("redlock:reserved \(WaitQueue.Order.last)", [row])?.holders == [])
    }

    @Test("A permit count with a foreign prefix is not parsed as a semaphore")
    func foreignPermits() {
        let bytes = [UInt8]("another:permits 5".utf8)
        #expect(StoredValue(bytes) == .other(bytes))
    }

    @Test("What a waiter wants is read back from its word", arguments: [Want.whole, .share, .permit(of: 3)])
    func wants(want: Want) { #expect(Want(want.description) == want) }
}
