#if PostgreSQL || MySQL
internal import RedlockCore
internal import RedlockIO
internal import RedlockSQL

struct SQLAdmin: StoreAdmin {
    let address: NodeAddress

    func report(for examination: Examination, until deadline: Int64) throws(ProbeFailure) -> ServerReport {
        var report = ServerReport(try Probe.greet(address, until: deadline), policy: examination.policy)
        report.remarks += SQLTable.remarks(at: address).filter { !report.remarks.contains($0) }
        report.primaries = Probe.primaries(of: address, until: deadline)
        return report
    }

    func scan(for search: KeySearch, receive: ([[UInt8]], [UInt8]) -> Bool) -> String? {
        do {
            try SQLKeys.scan(at: address, prefix: search.prefix) { receive($0, []) }
            return nil
        } catch {
            return error.description
        }
    }

    var tableDefinition: String? { SQLTable.statements(for: address) }

    func prepareTable() throws -> (note: String, wasUsed: Bool)? {
        switch try SQLTable.make(at: address) {
        case .made: ("was created", false)
        case .found: ("already exists", false)
        case .migrated: ("was migrated to the current format, with all its rows", true)
        case .repaired: ("had been emptied and was repaired; records of finished runs are lost", true)
        }
    }
}
#endif
