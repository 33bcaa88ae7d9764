import FuzzEntry

/// libFuzzer's entry: `Tools/develop/fuzz ConsulConfigurationText`.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ start: UnsafePointer<UInt8>?, _ count: Int) -> CInt {
    let input = unsafe [UInt8](UnsafeBufferPointer(start: start, count: count))
    ConsulConfigurationTextEntry.run(input)
    return 0
}
