import CProcess
import KMSServer

/// glibc gives threads heaps of their own, up to eight per core, and each keeps what its busiest moment needed.
enum MemoryArenas {
    /// In bytes. What is less is kept for the next busy moment.
    private static var worthGivingBack: Int { 16 << 20 }

    /// Two are enough for the threads that work at the same time here, and memory stays flat.
    static func limit() { _ = mallopt(M_ARENA_MAX, 2) }

    /// Gives the system back what busy moments have left, until the task is cancelled.
    static func giveBack() async {
        let usual = idle
        while (try? await Task.sleep(for: .seconds(10))) != nil {
            if idle - usual > worthGivingBack { malloc_trim(0) }
        }
    }

    /// Bytes that are in memory and that no part of the program has asked for: mostly the program itself, and what was
    /// freed.
    private static var idle: Int {
        let heap = mallinfo2()
        return (ProcessFigures()?.residentBytes ?? 0) - Int(clamping: heap.uordblks) - Int(clamping: heap.hblkhd)
    }
}
