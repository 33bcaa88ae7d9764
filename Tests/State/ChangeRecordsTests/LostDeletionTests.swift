import Bytes
import ChangeRecords
import LogCommands
import Testing

@Suite struct LostDeletionTests {
    @Test func `a deletion that is too large to keep has its true count`() throws {
        var limits = RecordLimits.standard
        limits.changeBytesMax = 100
        var writer = RecordWriter(limits: limits)
        writer.beginEntry(index: 1, header: CommandHeader())
        for number in 0..<300 {
            let key = Array("app/\(number)".utf8)
            writer.deleteKey(key.rawSpan, previousIndex: 0)
            writer.countDeletedKey()
        }
        writer.endEntry()
        let records = writer.records
        try RecordReader.validate(records.rawSpan, covering: 1...1)
        var reader = RecordReader(records.rawSpan)
        var lost: (count: UInt64, prefix: [UInt8])?
        if let entry = try reader.next() { lost = try entry.lostDeletion() }
        #expect(lost?.count == 300 && lost?.prefix == Array("app/".utf8))
    }
}
