import Bytes
import ChangeRecords
import LogCommands
import Testing

@Suite struct RecordFormatTests {
    /// Sets "k" to "v", where it was "o".
    private func setKey(in writer: inout RecordWriter) {
        let (key, value, old) = (Array("k".utf8), Array("v".utf8), Array("o".utf8))
        writer.setKey(
            key.rawSpan,
            value: value.rawSpan,
            flags: 9,
            session: RawSpan(),
            lockIndex: 1,
            createIndex: 2,
            previousIndex: 3
        )
        if writer.beginPrevious(flags: 4, byteCount: 1) { writer.appendPrevious(old.rawSpan) }
    }

    @Test func `an access list without its data is a gap at its path to older versions`() throws {
        let path = Array("/a".utf8)
        let stat = Stat(
            czxid: 1,
            mzxid: 1,
            ctimeMilliseconds: 0,
            mtimeMilliseconds: 0,
            version: 0,
            cversion: 0,
            aversion: 1,
            ephemeralOwner: 0,
            dataLength: 999,
            childCount: 0,
            pzxid: 1
        )
        var writer = RecordWriter()
        writer.beginEntry(index: 7, header: CommandHeader())
        writer.changeZnode(
            .acl,
            path: path.rawSpan,
            data: nil,
            stat: stat,
            accessList: RawSpan(),
            previousIndex: 1
        )
        writer.endEntry()
        let records = writer.records
        let notKept: [UInt8] = [1, 0, 7, 0, 0, 0, 0, 1, 0, 0, 3, 0x2f, 0x61, 0]
        #expect(records[4...].starts(with: notKept))
        let events = try RecordReader.events(in: records.rawSpan)
        #expect(events.map(\.action) == [.acl])
    }

    @Test func `a record has the bytes of its diagram`() {
        var writer = RecordWriter()
        let header = CommandHeader(timeMilliseconds: 5, client: .ipv4(0x0a00_0007, port: 80))
        writer.beginEntry(index: 7, header: header)
        setKey(in: &writer)
        writer.endEntry()
        let head: [UInt8] = [0, 0, 0, 33, 1, 1, 7, 10]
        let author: [UInt8] = [0, 0, 0, 7, 1, 10, 0, 0, 7, 0, 80]
        let item: [UInt8] = [1, 0, 0, 0, 13, 1, 0x6b, 0, 3, 2, 1, 9, 0, 1, 0x76, 4, 2, 0x6f]
        #expect(writer.records == head + author + item)
    }

    @Test func `a newer format is named, not misread`() {
        var bytes = records([(1, ["a"])])
        bytes[4] = 2
        #expect(throws: RecordError.unknownFormat(version: 2)) {
            try RecordReader.events(in: bytes.rawSpan)
        }
    }

    @Test func `previous values have their own limit, and cost no change`() throws {
        var limits = RecordLimits.standard
        limits.changeBytesMax = 4 * 15
        limits.previousBytesMax = 2 * 3
        var writer = RecordWriter(limits: limits)
        writer.beginEntry(index: 1, header: CommandHeader())
        for _ in 0..<4 { setKey(in: &writer) }
        writer.endEntry()
        let bytes = writer.records
        let carried = try RecordReader.events(in: bytes.rawSpan).map { event in
            if case .key(let change) = event.subject { change.previous != nil } else { false }
        }
        #expect(carried == [true, true, false, false])
    }

    @Test func `a batch stays near its limit, whatever its entries change`() throws {
        var limits = RecordLimits.standard
        limits.batchBytesMax = 1_000
        let keys = (0..<50).map { "key/\($0)" }
        let bytes = records((1...UInt64(10)).map { (index: $0, keys: keys) }, limits: limits)
        #expect(bytes.count < 1_200)
        #expect(try RecordReader.events(in: bytes.rawSpan).count == 50)
    }
}
