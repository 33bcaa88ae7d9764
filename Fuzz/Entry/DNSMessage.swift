import Bytes
import DNSProtocol
import IPAddresses

/// Messages to the DNS port, and responses that hardly fit in a datagram.
package enum DNSMessageEntry {
    package static func run(_ input: [UInt8]) {
        if let name = DomainName("a.example") {
            var relayed = DNSResponse()
            relayed.add(input.rawSpan, of: name, recordsMax: .max)
            _ = Query(name: name, type: .a).reply(in: input.rawSpan)
        }
        guard case .query(let query) = Query.read(input.rawSpan) else { return }
        let labels = query.name.labels
        precondition(DomainName(labels: labels) == query.name, "\(labels) is another name")
        _ = IPAddress(reverse: labels)
        for label in labels {
            if let address = IPAddress(hexadecimal: label) {
                precondition(address.hexadecimal == label.lowercased, "\(label) is another address")
            }
            _ = IPAddress(label)
        }
        let payload = Int(query.edns?.payloadBytes ?? 0)
        let limit = max(payload, 512)
        for isDivisible in [true, false] {
            let response = response(query, isDivisible: isDivisible)
            let bounds = DNSResponse.DatagramBounds(plainAnswersMax: 3, saysTruncated: true)
            let datagram = response.datagram(to: query, bounds)
            // Must hold even if the name leaves hardly any room for records.
            precondition(datagram.count <= limit, "\(datagram.count) of \(limit) bytes")
            check(datagram, query)
            check(response.stream(to: query), query)
        }
    }

    private static func response(_ query: Query, isDivisible: Bool) -> DNSResponse {
        var response = DNSResponse()
        response.isDivisible = isDivisible
        for number in 0..<UInt16(40) {
            let target = DomainName(ByteString("n\(number).node.consul")) ?? query.name
            let service = RecordData.srv(weight: 1, port: number, target: target)
            response.answers.append(Record(query.name, secondsToLive: 0, service))
            let address = RecordData.address(.v4(UInt32(number)))
            response.additional.append(Record(target, secondsToLive: 0, address))
        }
        return response
    }

    /// Checks that a response can be parsed again, once it is changed into a query.
    private static func check(_ message: [UInt8], _ query: Query) {
        precondition(message.count >= 12 && message[2] & 0x80 != 0, "no response")
        var asQuery = message
        asQuery[2] &= 0x7f
        // Records are skipped by their count, and a query has none.
        asQuery.replaceSubrange(6..<12, with: [UInt8](repeating: 0, count: 6))
        guard case .query(let again) = Query.read(asQuery.rawSpan) else {
            preconditionFailure("the query of the response cannot be parsed")
        }
        precondition(again.id == query.id && again.name == query.name && again.type == query.type)
    }
}
