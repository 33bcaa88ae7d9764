import Bytes
import HTTP
import HealthChecks

/// What services respond to health checks, and servers to agents.
package enum CheckResponseEntry {
    package static func run(_ input: [UInt8]) {
        let whole = read([input[...]])
        for place in Set([1, input.count / 2, input.count - 1]) where input.indices.contains(place)
        {
            let inPieces = read([input[..<place], input[place...]])
            precondition(inPieces == whole, "\(inPieces) in pieces, \(whole) as a whole")
            let resumed = apiHead(of: input, splitAt: place)
            precondition(resumed == apiHead(of: input, splitAt: 0), "another head in pieces")
        }
        _ = try? HealthMessage.status(in: input.rawSpan)
    }

    private static func apiHead(of input: [UInt8], splitAt place: Int) -> ReceivedHead? {
        var parser = ResponseParser(from: .api)
        do throws(ResponseError) {
            if let head = try parser.parse(Array(input[..<place]).rawSpan) { return head }
            return try parser.parse(input.rawSpan)
        } catch { return nil }
    }

    private static func read(_ pieces: [ArraySlice<UInt8>]) -> String {
        var response = HTTPResponse(outputBytesMax: 100, HealthCheckLimits())
        do throws(CheckError) {
            for piece in pieces { try response.read(Array(piece).rawSpan) }
            try response.end()
        } catch { return "refused" }
        return "\(response.code) \(response.status)"
    }
}
