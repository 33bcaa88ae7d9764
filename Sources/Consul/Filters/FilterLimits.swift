/// The language of `?filter=` (go-bexpr), and Go's regular expressions. The module is pure, and
/// knows no record of Consul's: a `FilterSchema` names the fields.
///
/// Map: `FilterParser` makes a `FilterExpression`, and `Filter` checks and evaluates it.
/// `PatternReader` parses a regular expression into a `FilterPattern` with its `PatternClass`es.
/// `FilterLimits` limits both parsers.
enum FilterLimits {
    /// Length and nesting of a filter.
    static let bytesMax = 8_192
    static let depthMax = 32
    /// The groups of a regular expression.
    static let capturedGroupsMax = 64
}
