import FuzzEntry

/// libFuzzer's entry: `Tools/develop/fuzz PeerFrame`.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ start: UnsafePointer<UInt8>?, _ count: Int) -> CInt {
    unsafe PeerFrameEntry.run([UInt8](UnsafeBufferPointer(start: start, count: count)))
    return 0
}
