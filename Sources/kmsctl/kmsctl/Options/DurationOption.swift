import ArgumentParser

/// A length of time on the command line: `90s`, `15m`, `2h` or `7d`.
struct DurationOption: ExpressibleByArgument {
    let seconds: Int64

    init?(argument: String) {
        let units: [Character: Int64] = ["s": 1, "m": 60, "h": 3_600, "d": 86_400]
        guard let unit = argument.last.flatMap({ units[$0] }), let count = UInt32(argument.dropLast()) else {
            return nil
        }
        seconds = Int64(count) * unit
    }
}
