// Compares the hand-written code on a signature's path with the library code that could replace it.
import FortanixAPI
import FoundationEssentials
import GRDB
import KMSModel
import KMSStore

/// Prints the median microseconds of one call. The two sides run in alternating turns.
func compare(_ name: String, own: () throws -> Int, library: () throws -> Int) rethrows {
    let (turns, calls): (Int, Int) = (21, 2_000)
    var times: [[Double]] = [[], []]
    var results: Int = 0
    for _ in 0..<turns {
        for side in 0...1 {
            let time = try ContinuousClock().measure {
                for _ in 0..<calls { results &+= try side == 0 ? own() : library() }
            }
            times[side].append(time / .microseconds(calls))
        }
    }
    precondition(results >= 2 * turns * calls, "\(name): a call has failed")
    let medians: [Double] = times.map { $0.sorted()[turns / 2] }
    let cells: [String] = [medians[0], medians[1], medians[1] - medians[0]].map { "\(($0 * 100).rounded() / 100)" }
    print("| \(name) | \(cells.joined(separator: " | ")) |")
}

let id: String = "0a1b2c3d-0000-4000-8000-0123456789ab"
var record = AuditRecord(
    actionType: "CRYPTOOPERATION", actorType: "App", message: #"App "web" signed with "www""#, severity: "INFO",
    time: "2026-01-01T00:00:00Z")
(record.acctID, record.actorID, record.objectID, record.groupIDs) = (id, id, id, [id])
let signature: [UInt8] = (0..<256).map { UInt8($0) }
let text: [UInt8] = Array(Data(signature).base64EncodedData())
let response = SignResponse(kid: id, signature: Data(signature))
let body: [UInt8] = response.json.finish()

print("| code | own, µs | library, µs | saved, µs |\n|---|---|---|---|")
try compare("`JSONText`: an audit record") {
    record.json.count
} library: {
    try JSONEncoder().encode(record).count
}
try compare("`JSONText`: a response") {
    response.json.finish().count
} library: {
    try JSONEncoder().encode(response).count
}
try compare("`PlainJSON`: a response") {
    ReceivedSignature(plain: body)?.bytes.count ?? 0
} library: {
    try JSONDecoder().decode(ReceivedSignature.self, from: Data(body)).bytes.count
}
var buffer = [UInt8](repeating: 0, count: text.count)
compare("`Base64`: encode 256 bytes") {
    signature.withUnsafeBytes { KMSModel.Base64.write($0, to: &buffer) }
    return Int(buffer[0])
} library: {
    Data(signature).base64EncodedData().copyBytes(to: &buffer, count: text.count)
    return Int(buffer[0])
}
compare("`Base64`: decode 256 bytes") {
    text.withUnsafeBufferPointer { KMSModel.Base64.read($0)?.count ?? 0 }
} library: {
    Data(base64Encoded: Data(text)).map { Array($0).count } ?? 0
}
try DatabaseQueue().write { db in
    try db.execute(
        sql: "CREATE TABLE audit (time INTEGER, action TEXT, actor TEXT, object TEXT, record TEXT, chain BLOB)")
    let sql: String = "INSERT INTO audit VALUES (?, ?, ?, ?, ?, ?)"
    let (direct, ordinary) = (try DirectStatement(sql, in: db), try db.makeStatement(sql: sql))
    let (json, chain): ([UInt8], [UInt8]) = (record.json, Array(signature.prefix(32)))
    try compare("`DirectStatement`: insert an audit record") {
        try direct.run(.integer(1), .text(record.actionType), .text(id), .text(id), .utf8(json), .blob(chain))
    } library: {
        try ordinary.execute(arguments: [
            1, record.actionType, id, id, String(decoding: json, as: UTF8.self), Data(chain),
        ])
        return db.changesCount
    }
}
