import Foundation

/// Formats times.
package enum TimeText {
    /// ISO 8601 in UTC with milliseconds. It uses integer arithmetic, since a dump prints a million
    /// of them, and Foundation is slower and rounds.
    package static func text(milliseconds: Int64) -> String {
        let (day, inDay) = floorDivided(milliseconds, 86_400_000)
        let (year, month, dayOfMonth) = civil(day: day)
        let seconds = inDay / 1_000
        return "\(padded(year, 4))-\(padded(month, 2))-\(padded(dayOfMonth, 2))T"
            + "\(padded(seconds / 3_600, 2)):\(padded(seconds / 60 % 60, 2)):"
            + "\(padded(seconds % 60, 2)).\(padded(inDay % 1_000, 3))Z"
    }

    /// The date of a day since 1970 (Howard Hinnant's civil_from_days).
    static func civil(day: Int64) -> (year: Int64, month: Int64, day: Int64) {
        let (era, dayOfEra) = floorDivided(day + 719_468, 146_097)
        let yearOfEra =
            (dayOfEra - dayOfEra / 1_460 + dayOfEra / 36_524 - dayOfEra / 146_096) / 365
        let dayOfYear = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
        let shifted = (5 * dayOfYear + 2) / 153
        let month = shifted < 10 ? shifted + 3 : shifted - 9
        let year = yearOfEra + era * 400 + (month <= 2 ? 1 : 0)
        return (year, month, dayOfYear - (153 * shifted + 2) / 5 + 1)
    }

    static func floorDivided(_ value: Int64, _ by: Int64) -> (Int64, Int64) {
        let (quotient, rest) = value.quotientAndRemainder(dividingBy: by)
        return rest < 0 ? (quotient - 1, rest + by) : (quotient, rest)
    }

    static func padded(_ value: Int64, _ width: Int) -> String {
        let digits = String(value)
        let missing = width - digits.utf8.count
        return missing > 0 ? String(repeating: "0", count: missing) + digits : digits
    }

    package static var nowMilliseconds: Int64 { Int64(Date().timeIntervalSince1970 * 1_000) }

    /// A duration in its two largest units: 45s, 18m, 2h5m, 3d4h.
    static func length(seconds: Int64) -> String {
        let counts: [Int64] = [
            seconds / 86_400, seconds / 3_600 % 24, seconds / 60 % 60, seconds % 60,
        ]
        let terms = zip(counts, "dhms").drop { $0.0 == 0 }.prefix(2).filter { $0.0 > 0 }
        return terms.isEmpty ? "0s" : terms.map { "\($0.0)\($0.1)" }.joined()
    }
}
