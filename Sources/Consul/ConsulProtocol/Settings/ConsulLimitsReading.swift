package import Settings

extension ConsulLimits {
    package init(_ settings: ResolvedSettings) {
        self.init()
        valueBytesMax = settings.number(.kvMaxValueSize)
        transactionBytesMax = settings.number(.txnMaxReqLen)
        znodeRequestBytesMax = settings.number(.juteMaxBuffer)
        outputDelayMilliseconds = Int64(settings.number(.checkUpdateMilliseconds))
        validatesKeys = settings.bool(.validateKeys)
    }
}
