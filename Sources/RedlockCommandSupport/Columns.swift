/// Formats tables for terminal output.
package enum Columns {
    /// Returns a table of left-aligned columns under a bold header.
    package static func table(header: [String], rows: [[String]]) -> String {
        let lines = aligned([header] + rows, left: header.count)
        return ([Console.styled(lines[0], style: .strong)] + lines.dropFirst()).joined(separator: "\n")
    }

    /// Pads each column to its widest cell. The first `left` columns are left-aligned; the others, usually numbers, are
    /// right-aligned.
    package static func aligned(_ rows: [[String]], left: Int = 1) -> [String] {
        padded(rows, left: left).map { line(of: $0) }
    }

    /// Joins the padded cells of a row, without trailing spaces.
    package static func line(of row: [String]) -> String {
        var line = row.joined(separator: "  ")
        while line.last == " " { line.removeLast() }
        return line
    }

    /// Returns the padded cells, for callers that process them further.
    package static func padded(_ rows: [[String]], left: Int = 1) -> [[String]] {
        let widths = rows[0].indices.map { column in rows.map { $0[column].count }.max() ?? 0 }
        return rows.map { row in
            row.indices.map { column in
                let padding = String(repeating: " ", count: widths[column] - row[column].count)
                return column < left ? row[column] + padding : padding + row[column]
            }
        }
    }
}
