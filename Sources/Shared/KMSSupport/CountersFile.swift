// SPDX-License-Identifier: Apache-2.0
internal import Glibc

/// An open file of counters in Prometheus's text format. Values have a fixed width, so one `pwrite` updates them.
///
/// The file is not mapped, because truncating a mapped file would kill the host with SIGBUS.
final class CountersFile {
    /// Fields are aligned to their width, so that none spans a cache line or two blocks of a concurrent reader.
    private static var fieldWidth: Int { 32 }

    private let descriptor: CInt
    private let identity: stat
    private var text: Text

    /// Creates or replaces the file. After nil, errno has the cause.
    init?(path: String, slots: [CountersDump.Slot], snapshots: [Counters.Snapshot]) {
        var text = Text(slots)
        _ = text.update(snapshots)
        var status = stat()
        // node_exporter runs as another user, so the host's umask must not apply.
        guard var file = AtomicFile(path, temporarySuffix: ".new", mode: 0o644) else { return nil }
        fchmod(file.descriptor, 0o644)
        guard writeAll(text.bytes, to: file.descriptor), fstat(file.descriptor, &status) == 0,
            file.commit(flushes: false)
        else { return nil }
        let copy = fcntl(file.descriptor, F_DUPFD_CLOEXEC, 3)
        guard copy >= 0 else { return nil }
        descriptor = copy
        identity = status
        self.text = text
    }

    deinit {
        if status != nil { close(descriptor) }
    }

    /// nil if the host has closed the descriptor, whose number may now belong to another file.
    private var status: stat? {
        var status = stat()
        return fstat(descriptor, &status) == 0 && isSame(status) ? status : nil
    }

    private func isSame(_ other: stat) -> Bool { other.st_dev == identity.st_dev && other.st_ino == identity.st_ino }

    func isAt(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && isSame(status)
    }

    /// Returns false if the file was closed, removed or truncated, or cannot be written.
    func update(_ snapshots: [Counters.Snapshot]) -> Bool {
        guard let status, status.st_nlink > 0, status.st_size == identity.st_size else { return false }
        guard let changed = text.update(snapshots) else { return true }
        let descriptor = descriptor
        return text.bytes[changed].withUnsafeBytes {
            pwrite(descriptor, $0.baseAddress, $0.count, off_t(changed.lowerBound)) == $0.count
        }
    }

    private enum Quantity {
        case event(Counters.Event)
        case ready
        case bucket(Int)
        case sum
        case count
    }

    private struct Field {
        var quantity: Quantity
        var end: Int
        var value: UInt64?
    }

    private struct Text {
        private(set) var bytes: [UInt8] = []
        /// The fields of each slot, with buckets in ascending order.
        private var fields: [[Field]]

        init(_ slots: [CountersDump.Slot]) {
            fields = slots.map { _ in [] }
            let labels = slots.map { slot in
                let label = slot.label.map { $0 == "\\" || $0 == "\"" ? "\\\($0)" : String($0) }.joined()
                return "slot=\"\(slot.number)\",label=\"\(label)\",pid=\"\(getpid())\""
            }
            for event in Counters.Event.allCases {
                let name = "kms_pkcs11_\(event.name)_total"
                addFamily(name, "counter")
                for (slot, labels) in labels.enumerated() { add("\(name){\(labels)}", slot, .event(event)) }
            }
            addFamily("kms_pkcs11_ready", "gauge")
            for (slot, labels) in labels.enumerated() { add("kms_pkcs11_ready{\(labels)}", slot, .ready) }
            let name = "kms_pkcs11_request_seconds"
            let bounds = Counters.bounds.map { CountersDump.seconds($0 * 1_000) } + ["+Inf"]
            addFamily(name, "histogram")
            for (slot, labels) in labels.enumerated() {
                for (index, bound) in bounds.enumerated() {
                    add("\(name)_bucket{\(labels),le=\"\(bound)\"}", slot, .bucket(index))
                }
                add("\(name)_sum{\(labels)}", slot, .sum)
                add("\(name)_count{\(labels)}", slot, .count)
            }
        }

        private mutating func addFamily(_ name: String, _ type: String) { bytes += "# TYPE \(name) \(type)\n".utf8 }

        private mutating func add(_ series: String, _ slot: Int, _ quantity: Quantity) {
            bytes += series.utf8
            // A blank, 20 digits and a decimal point.
            let end = (bytes.count + 22 + fieldWidth - 1) / fieldWidth * fieldWidth
            bytes += repeatElement(UInt8(ascii: " "), count: end - bytes.count)
            bytes.append(UInt8(ascii: "\n"))
            fields[slot].append(Field(quantity: quantity, end: end))
        }

        /// Returns the range of bytes that changed.
        mutating func update(_ snapshots: [Counters.Snapshot]) -> Range<Int>? {
            var (start, end) = (Int.max, 0)
            for (slot, snapshot) in zip(fields.indices, snapshots) {
                var total: UInt64 = 0
                for index in fields[slot].indices {
                    let field = fields[slot][index]
                    var (value, decimals) = (total, 0)
                    var canFall = false
                    switch field.quantity {
                    case .event(let event): value = snapshot[event]
                    case .ready:
                        value = snapshot.isReady ? 1 : 0
                        canFall = true
                    case .bucket(let bucket):
                        total &+= snapshot.buckets[bucket]
                        value = total
                    case .sum: (value, decimals) = (snapshot.nanoseconds, 9)
                    case .count: break
                    }
                    // A thread may arrive with an older snapshot than the one before it.
                    if let written = field.value, canFall ? written == value : written >= value { continue }
                    fields[slot][index].value = value
                    put(value, decimals: decimals, before: field.end)
                    (start, end) = (min(start, field.end - fieldWidth), max(end, field.end))
                }
            }
            return start < end ? start..<end : nil
        }

        /// No value gets shorter, so the new digits cover the old ones.
        private mutating func put(_ value: UInt64, decimals: Int, before end: Int) {
            var (rest, position, digits) = (value, end, 0)
            repeat {
                position -= 1
                bytes[position] = UInt8(ascii: "0") + UInt8(rest % 10)
                rest /= 10
                digits += 1
                if digits == decimals {
                    position -= 1
                    bytes[position] = UInt8(ascii: ".")
                }
            } while rest > 0 || digits <= decimals
        }
    }
}
