package import Platform

/// Where an uploaded snapshot is kept until it is restored.
package struct UploadPlace: Sendable {
    package let dataDirectory: String

    package init(dataDirectory: String) { self.dataDirectory = dataDirectory }

    private var directory: String { "\(dataDirectory)/upload" }
    package var archive: String { "\(directory)/archive" }
    package var state: String { "\(directory)/state" }

    /// Creates the directory anew, with an empty archive.
    package func create() throws(DiskError) {
        try remove()
        try FileSystem.makeDirectory(directory)
        _ = try File(archive, .new)
    }

    package func remove() throws(DiskError) {
        try FileSystem.removeDirectory(state)
        try FileSystem.removeDirectory(directory)
    }
}
