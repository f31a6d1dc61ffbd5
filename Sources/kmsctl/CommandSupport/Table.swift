/// Aligned columns for people; on a terminal that is too narrow for them, a block for each row.
package struct Table {
    private var rows: [[String]]

    package init(_ header: String...) { self.init(header) }

    package init(_ header: [String]) { rows = [header] }

    package mutating func add(_ cells: String?...) { add(cells) }

    package mutating func add(_ cells: [String?]) { rows.append(cells.map { Output.printable($0 ?? "-") }) }

    /// - Parameter empty: what to say instead of a table without rows.
    package func text(empty: @autoclosure () -> String) -> String {
        guard rows.count > 1 else { return empty() }
        let widths = rows[0].indices.map { column in rows.map { $0[column].count }.max() ?? 0 }
        if let room = Output.terminalWidth, widths.reduce(0, { $0 + $1 + 2 }) - 2 > room { return blocks }
        return rows.map { row in
            var line = ""
            for (cell, width) in zip(row, widths) {
                line += cell + String(repeating: " ", count: width - cell.count + 2)
            }
            while line.last == " " { line.removeLast() }
            return line
        }.joined(separator: "\n")
    }

    private var blocks: String {
        rows.dropFirst().map { row in Table.list(Array(zip(rows[0], row.map(Optional.some)))) }
            .joined(separator: "\n\n")
    }

    /// `name  value` lines; nil values are left out.
    package static func list(_ rows: [(String, String?)]) -> String {
        let width = rows.map(\.0.count).max() ?? 0
        return rows.compactMap { name, value in
            value.map { name + String(repeating: " ", count: width - name.count + 2) + Output.printable($0) }
        }.joined(separator: "\n")
    }
}
