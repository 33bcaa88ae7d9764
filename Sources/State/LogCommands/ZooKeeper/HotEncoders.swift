public import Bytes

/// Encodes commands from slices of a receive buffer. Allocates the payload only.
public enum ZnodeEncoder {
    /// - Parameter acl: encoded by `ACLCodec`; nearly always `ACLCodec.open.rawSpan`.
    public static func create(
        _ header: CommandHeader,
        identities: IdentityList,
        path: RawSpan,
        data: RawSpan?,
        acl: RawSpan,
        flags: Int32,
        request: CreateRequest = .plain,
        options: CreateOptions = []
    ) -> [UInt8] {
        let size = path.byteCount + (data?.byteCount ?? 0) + acl.byteCount
        var writer = payload(header, .createZnode, size, identities)
        writer.fields(bytesMax: size + 4 * ByteWriter.varintBytesMax) { output in
            output.varBytes(path)
            output.nullableBytes(data)
            output.varBytes(acl)
            output.signedVarint(Int64(flags))
        }
        request.encode(options, into: &writer)
        writer.append(identities.encoded)
        return writer.bytes
    }

    public static func setData(
        _ header: CommandHeader,
        identities: IdentityList,
        path: RawSpan,
        data: RawSpan?,
        version: Int32,
        conditions: WriteConditions = .init()
    ) -> [UInt8] {
        let size = path.byteCount + (data?.byteCount ?? 0)
        var writer = payload(header, .setData, size, identities)
        let numberBytes = 2 * ByteWriter.varintBytesMax + WriteConditions.encodedBytesMax
        writer.fields(bytesMax: numberBytes + size + identities.encoded.count) { output in
            output.varBytes(path)
            output.nullableBytes(data)
            conditions.encode(version: version, into: &output)
            output.copy(identities.encoded.rawSpan)
        }
        return writer.bytes
    }

    public static func delete(
        _ header: CommandHeader,
        identities: IdentityList,
        path: RawSpan,
        version: Int32
    ) -> [UInt8] {
        var writer = payload(header, .deleteZnode, path.byteCount, identities)
        writer.varBytes(path)
        writer.signedVarint32(version)
        writer.append(identities.encoded)
        return writer.bytes
    }

    private static func payload(
        _ header: CommandHeader,
        _ kind: CommandKind,
        _ bodyBytes: Int,
        _ identities: IdentityList
    ) -> ByteWriter {
        var writer = ByteWriter(reserving: 88 + bodyBytes + identities.encoded.count)
        header.encode(kind, into: &writer)
        return writer
    }
}

/// Encodes KV writes from slices of a receive buffer. Allocates the payload only.
public enum KeyEncoder {
    public static func encode(
        _ header: CommandHeader,
        _ verb: KeyVerb,
        key: RawSpan,
        value: RawSpan,
        flags: UInt64 = 0,
        index: UInt64 = 0,
        session: ByteString = ""
    ) -> [UInt8] {
        let size = key.byteCount + value.byteCount + session.bytes.count
        var writer = ByteWriter(reserving: 96 + size)
        header.encode(verb.kind, into: &writer)
        writer.varBytes(key)
        writer.varBytes(value)
        writer.varint(flags)
        writer.varint(index)
        writer.byteString(session)
        return writer.bytes
    }
}
