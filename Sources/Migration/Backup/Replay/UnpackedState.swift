import RaftStore

extension ReplayedState {
    /// The verified state in a file of `roost snapshot save`.
    package init(unpacking file: BackupFile, in place: String) throws {
        let progress = CountProgress("unpacked MiB")
        defer { progress.end() }
        try self.init(in: place) { folder in
            try file.unpack(to: "\(folder)/data.mdb") { bytes in
                progress.update(UInt64(bytes >> 20), of: UInt64(file.byteCount >> 20))
            }
            return try ScratchFile.open(folder)
        }
    }
}
