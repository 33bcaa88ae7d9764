extension ConsulLimits {
    /// Of reads that pass over the whole catalog.
    package enum Surveys {
        /// A catalog with more nodes, instances and checks is not read on an event loop.
        package static let rowsOnLoopMax: UInt64 = 256
        /// How often blocking ones look for a change.
        package static let intervalMilliseconds: Int64 = 100
        /// They get one processor's time divided by this, unless that means a longer pause.
        package static let timeShareDivisor: Int64 = 10
        package static let pauseMillisecondsMax: Int64 = 10_000
        /// The longest pause that one of them causes for the others.
        package static let commonPauseMillisecondsMax: Int64 = 1_000
        package static let pageRowsDefault = 100
        package static let pageRowsMax = 1_000
        /// A page ends with the row that exceeds it.
        package static let pageBytesMax = 1 << 20
        /// Of a service in a page.
        package static let tagsMax = 32
    }
}
