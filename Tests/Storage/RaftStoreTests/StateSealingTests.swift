import Bytes
import LMDB
import Platform
import SeededRandom
import Testing

@testable import RaftStore

/// How a state of an older version gets its seals, and loses them on the way back.
@Suite struct StateSealingTests {
    private typealias Rows = [[[UInt8]: [UInt8]]]

    private static let names = ["empty", "few", "many"]
    private let directory = ScratchDirectory()
    private var path: String { "\(directory.path)/state" }

    private func settings(sealsRows: Bool = true, mapBytes: Int = 256 << 20) -> StateSettings {
        var settings = StateSettings(tables: Self.names)
        (settings.sealsRows, settings.mapBytes) = (sealsRows, mapBytes)
        return settings
    }

    /// Nothing could rebuild the state, so all of its rows are the file's own.
    private func open(_ settings: StateSettings) throws -> StateDirectory {
        try StateDirectory.open(path, sources: .none(in: directory.path), settings: settings)
    }

    private func rows(of state: StateDirectory) throws -> Rows {
        try state.environment.openTables(Self.names).map {
            try SmallNode.rows(of: state.environment, $0)
        }
    }

    /// Leaves a state of about 3 MB. If it is not closed, some rows are only in a run.
    private func leave(isSealed: Bool, isClosed: Bool) throws -> Rows {
        var random = SeededGenerator(suite: "StateSealingTests")
        let state = try open(settings(sealsRows: isSealed))
        let tables = try state.environment.openTables(Self.names)
        for count in [2_000, 50] {
            _ = try state.checkpointer.mergeAll(bytesPerStep: 1 << 20)
            var writing = try WriteTransaction(state.environment)
            for number in 0..<count {
                let key = Array("\(Int.random(in: 0..<4_000, using: &random))".utf8)
                let length = number % 500 == 1 ? 9_000 : Int.random(in: 0...2_000, using: &random)
                let value = [UInt8](repeating: UInt8(number % 251), count: length)
                try writing.put(key.rawSpan, value.rawSpan, in: tables[number % 40 == 0 ? 1 : 2])
            }
            try writing.commit()
        }
        try state.checkpointer.beginRun()
        while state.checkpointer.isSaving { try state.checkpointer.advance(bytesMax: 1 << 20) }
        let rows = try rows(of: state)
        if isClosed { try state.close() }
        return rows
    }

    private func expect(_ expected: Rows, isSealed: Bool, _ settings: StateSettings) throws {
        let state = try open(settings)
        #expect(state.environment.isSealed == isSealed)
        #expect(try rows(of: state) == expected)
        _ = try state.checkpointer.mergeAll(bytesPerStep: 1 << 20)
        var scan = StateScan(of: state)
        while !scan.isComplete { try scan.advance(bytesMax: 100_000, in: state) }
    }

    @Test(arguments: [false, true])
    func `a plain state is sealed in place, and can be made plain again`(isClosed: Bool) throws {
        let rows = try leave(isSealed: false, isClosed: isClosed)
        let before = try FileSystem.status(StateFile.path(in: path)).size
        try expect(rows, isSealed: true, settings())
        #expect(try FileSystem.status(StateFile.path(in: path)).size < before * 3 / 2)
        try StateDirectory.closeUnsealed(path, settings: settings())
        #expect(try ClosingMarker(directory: path).storedSums()?.sums.isSealed == false)
        try expect(rows, isSealed: false, settings(sealsRows: false))
    }

    /// Each step is one flushed commit, so a crash leaves the file as it is after one of them.
    @Test(arguments: [0, 1, 3], [(true, true), (true, false), (false, true), (false, false)])
    func `a conversion that a crash has interrupted goes on in either direction`(
        stepCount: Int,
        directions: (wasSealing: Bool, isSealing: Bool)
    ) throws {
        let rows = try leave(isSealed: !directions.wasSealing, isClosed: stepCount != 1)
        do {
            let settings = settings(sealsRows: directions.wasSealing)
            let found = try StateFile.examine(in: path, isSuspect: false, settings)
            let file = try StateDirectory.openFile(path, settings)
            var conversion = try SealConversion(file, isSealing: directions.wasSealing)
            try conversion.store(found.sums)
            try conversion.createTables()
            for _ in 0..<stepCount { try conversion.advance(bytesMax: 300_000, fillsPages: true) }
            #expect(!conversion.isComplete)
        }
        try expect(rows, isSealed: directions.isSealing, settings(sealsRows: directions.isSealing))
    }

    @Test func `sealing needs no room for a copy, and without any the state stays in use`() throws {
        let rows = try leave(isSealed: false, isClosed: true)
        let used = try FileSystem.status(StateFile.path(in: path)).size
        try expect(rows, isSealed: false, settings(mapBytes: used + (256 << 10)))
        try expect(rows, isSealed: true, settings(mapBytes: used + (1_280 << 10)))
    }

    @Test func `a rewrite adds the seals while rows change, and a crash keeps them`() throws {
        _ = try leave(isSealed: false, isClosed: false)
        let expected: Rows
        do {
            let plain = try open(settings(sealsRows: false))
            let table = try plain.environment.openTables(Self.names)[2]
            let used = try plain.checkpointer.file.usedBytes()
            try plain.beginShrinking(addingSeals: true)
            var number = 0
            repeat {
                var writing = try WriteTransaction(plain.environment)
                let (gone, new) = (Array("1\(number)".utf8), Array("10\(number)x".utf8))
                _ = try writing.delete(gone.rawSpan, in: table)
                try writing.put(new.rawSpan, gone.rawSpan, in: table)
                try writing.commit()
                _ = try plain.checkpointer.mergeAll(bytesPerStep: 1 << 20)
                number += 1
            } while try !plain.continueShrinking()
            expected = try rows(of: plain)
            let sealed = try #require(try plain.finishShrinking())
            #expect(number > 2 && sealed.environment.isSealed && sealed.checkpointer.sums.isSealed)
            #expect(
                try sealed.checkpointer.file.usedBytes() < StateDirectory.sealingBytes(ofFile: used)
            )
            #expect(try rows(of: sealed) == expected && rows(of: plain) == expected)
        }
        #expect(try StateFile.examine(in: path, isSuspect: false, settings()).sums.isSealed)
        try expect(expected, isSealed: true, settings())
    }

    @Test func `a damaged plain row gets no seal`() throws {
        _ = try leave(isSealed: false, isClosed: true)
        let file = StateFile.path(in: path)
        let content = try FileSystem.contents(file, bytesMax: 64 << 20) ?? []
        let spoilt = content.map { $0 == 249 ? 248 : $0 }
        try File(file, .readWrite).write(spoilt.rawSpan, at: 0)
        #expect("\(try open(settings()).origin)".hasPrefix("state is damaged"))
    }

    @Test func `the sums of a sealed state name a table that an older version misses`() throws {
        _ = try leave(isSealed: true, isClosed: true)
        let stored = try #require(try FileSystem.contents("\(path)/sums"))
        #expect(String(decoding: stored, as: UTF8.self).contains("roost-log downgrade"))
    }
}
