import ConsulProtocol
package import Fairness

extension LoadOperation {
    /// The method and path of a code that `RequestLoad` has made; nil: it names no endpoint.
    package var route: String? {
        let (row, method) = Int(code).quotientAndRemainder(dividingBy: 8)
        guard code >= 0, row < EndpointRow.all.count else { return nil }
        let name = method < RequestTiming.methodCount ? RequestTiming.methods[method] : "other"
        return "\(name) \(EndpointRow.all[row].name)"
    }
}
