extension FileSystem {
    /// What a file system keeps at the top of an empty volume: ext4, ZFS, NetApp's NFS.
    private static let volumeNames: Set = ["lost+found", ".zfs", ".snapshot"]

    /// Like `list`, without what the file system itself has put there.
    public static func listStored(_ path: String) throws(DiskError) -> [String] {
        try list(path).filter { !volumeNames.contains($0) }
    }
}
