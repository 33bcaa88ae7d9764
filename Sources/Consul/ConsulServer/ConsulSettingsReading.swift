import ConsulProtocol
package import Settings

extension ConsulSettings {
    package init(
        _ settings: ResolvedSettings,
        nodeName: String,
        nodeID: String,
        address: String,
        peerPort: Int,
        httpPort: Int,
        httpsPort: Int
    ) throws(ConfigurationError) {
        self.init(
            nodeName: nodeName,
            nodeID: nodeID,
            address: address,
            peerPort: peerPort,
            httpPort: httpPort
        )
        self.httpsPort = httpsPort
        let node = try NodeDescription(settings)
        configuredNodeID = node.id
        nodeMetadata = node.metadata
        taggedAddresses = node.taggedAddresses
        datacenter = settings.text(.datacenter)
        limits = ConsulLimits(settings)
        tokens = TokenSettings(settings)
        hasCoordinates = settings.bool(.coordinatesEnabled)
        allowsScripts = settings.bool(.enableScriptChecks)
    }
}
