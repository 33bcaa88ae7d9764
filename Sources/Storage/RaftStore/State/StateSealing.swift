internal import LMDB

/// Gives the rows of a state's file their seals before it is used. Snapshots and the states of
/// older versions have none. If the disk lacks the room then, a later rewrite adds them.
extension StateDirectory {
    /// The bytes of one step. The file grows by a few steps, until their pages are free again.
    private static let conversionStepBytes = (128 << 10)...(16 << 20)
    private static let unreusedStepCount = 4

    var lacksSeals: Bool { settings.sealsRows && !checkpointer.file.isSealed }

    /// The room for the sealed copy of a file in use. A seal can at most double a row's pages.
    package static func sealingBytes(ofFile usedBytes: Int) -> Int {
        2 * usedBytes + unreusedStepCount * conversionStepBytes.lowerBound
    }

    /// Converts a verified file to the layout that the settings ask for. If the disk lacks the
    /// room, a plain file stays as it is, so that the server can run and make room.
    static func convertIfDue(
        _ directory: String,
        found: StateFile.Findings,
        _ settings: StateSettings
    ) throws(StoreError) {
        guard found.layout != .empty, found.layout != (settings.sealsRows ? .sealed : .plain) else {
            return
        }
        let (file, path) = (try openFile(directory, settings), StateFile.path(in: directory))
        let space = try StateSpace(of: file, at: path)
        let room = try space.growthBytesMax()
        func attempt<Value>(_ work: () throws(LMDBError) -> Value) throws(StoreError) -> Value {
            do { return try work() } catch { throw conversionError(StoreError(error, path)) }
        }
        let used = try attempt(file.usedBytes)
        let steps = conversionStepBytes
        let stepBytes = min(max(min(used, room) / 32, steps.lowerBound), steps.upperBound)
        let stepsBytes = unreusedStepCount * stepBytes
        let isTight = room < 2 * used + stepsBytes
        var conversion = try attempt { () throws(LMDBError) in
            try SealConversion(file, isSealing: settings.sealsRows)
        }
        if isTight, found.layout == .plain {
            let growth = try attempt { () throws(LMDBError) in
                try conversion.growthBytes(reusesPages: space.keepsBlocks)
            }
            let missing = growth + stepsBytes - room
            guard missing <= 0 else { return settings.reportUnsealed(missing) }
        }
        try attempt { () throws(LMDBError) in
            // Whoever has copied the file may not have flushed it.
            try file.sync()
            try conversion.store(found.sums)
        }
        try ClosingMarker(directory: directory).markOpen()
        try attempt { () throws(LMDBError) in
            try conversion.createTables()
            while !conversion.isComplete {
                try conversion.advance(bytesMax: stepBytes, fillsPages: isTight)
            }
        }
    }

    private static func conversionError(_ error: StoreError) -> StoreError {
        guard case .diskFull(let path, _) = error else { return error }
        return .diskFull(
            path: path,
            reason: "\(path): no space to convert the state's format; nothing is lost. Free some "
                + "space and try again, which continues the conversion"
        )
    }
}
