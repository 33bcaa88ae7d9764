import Bytes
import Replica

/// A forwarded admin request, and its response.
///
///     request:  | verb 1 | member: length varint, UTF-8 | payload |
///     response: | status varint | body |
enum AdminCodec {
    static func write(_ request: AdminRequest, to writer: inout ByteWriter) {
        writer.integer(request.verb.rawValue)
        writer.varText(request.member)
        writer.append(request.payload)
    }

    @_lifetime(reader: copy reader)
    static func request(_ reader: inout SpanReader) throws(BytesError) -> AdminRequest {
        let tag: UInt8 = try reader.integer()
        guard let verb = AdminRequest.Verb(rawValue: tag) else {
            throw .badTag(offset: reader.offset, tag: UInt64(tag))
        }
        let member = try reader.text()
        guard verb == .reconfigure || verb == .keyMessage else {
            return AdminRequest(verb, member: member)
        }
        return AdminRequest(verb, member: member, payload: reader.rest().copiedBytes())
    }

    static func write(_ response: AdminResponse, to writer: inout ByteWriter) {
        writer.varint(UInt64(response.status))
        writer.append(response.body)
    }

    @_lifetime(reader: copy reader)
    static func respond(_ reader: inout SpanReader) throws(BytesError) -> AdminResponse {
        let status = Int(clamping: try reader.varint())
        return AdminResponse(status: status, body: reader.rest().copiedBytes())
    }
}
