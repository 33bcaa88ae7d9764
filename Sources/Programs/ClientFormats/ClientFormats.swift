/// ClientFormats: texts that the command line reads in pieces, however long they are.
///
/// The module does no I/O. What it returns never depends on where the pieces were cut, and it
/// holds no more than one entry or event.
///
/// Map: `ExportedKey` is an entry of `consul kv export`, which `KeyExportWriter` writes and
/// `KeyExportReader` reads, through `UTF8Transcoder`. `EventStreamParser` reads server-sent events,
/// `NameListReader` a list of keys.
package enum FormatLimits {
    /// An entry or an event: the longest value in base64, twice, with room for escapes.
    package static let itemBytesMax = 64 << 20
    static let jsonDepthMax = 64
}
