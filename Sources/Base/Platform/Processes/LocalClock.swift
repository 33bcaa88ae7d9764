internal import Glibc

/// How the process's time zone differs from UTC at one instant. The C library decides that, by
/// `TZ`, `TZDIR` and /etc/localtime, so the result is that of `date`.
package struct LocalClock: Equatable, Sendable {
    /// The offset from UTC, positive east of Greenwich.
    package let offsetSeconds: Int64
    /// The zone's short name, such as CET.
    package let abbreviation: String

    package init(offsetSeconds: Int64, abbreviation: String) {
        self.offsetSeconds = offsetSeconds
        self.abbreviation = abbreviation
    }

    /// Fails if the year is beyond the C library's range.
    package init?(secondsSince1970 seconds: Int64) {
        var instant = time_t(seconds)
        var fields = unsafe tm()
        tzset()
        guard unsafe localtime_r(&instant, &fields) != nil, let name = unsafe fields.tm_zone else {
            return nil
        }
        abbreviation = unsafe String(cString: name)
        // `tm_gmtoff` lacks the leap seconds that the zones in right/ count.
        offsetSeconds = Int64(unsafe timegm(&fields)) - seconds
    }
}
