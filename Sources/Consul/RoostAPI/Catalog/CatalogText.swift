import Bytes
import LogCommands
import StateMachine

/// A text by which a search finds a service, a node or an instance.
struct CatalogText {
    enum Field: String {
        case name, id, tag, address, metadata
    }

    let field: Field
    let text: ByteString

    static func all(of service: ServiceName) -> [CatalogText] {
        [CatalogText(field: .name, text: service.name)]
            + service.tags.map { CatalogText(field: .tag, text: $0) }
    }

    static func all(of node: NodeDefinition) -> [CatalogText] {
        [CatalogText(field: .name, text: node.name), address(node.address, port: 0)]
            + details(node.taggedAddresses, node.metadata)
    }

    /// An instance without an address of its own has its node's.
    static func all(of instance: ServiceDefinition, on node: NodeDefinition) -> [CatalogText] {
        let host = instance.address.bytes.isEmpty ? node.address : instance.address
        return [CatalogText(field: .id, text: instance.id), address(host, port: instance.port)]
            + details(instance.taggedAddresses, instance.metadata)
    }

    private static func details(_ addresses: [TaggedAddress]?, _ metadata: [Metadatum]?)
        -> [CatalogText]
    {
        var texts = (addresses ?? []).map { address($0.address, port: $0.port) }
        for pair in metadata ?? [] {
            let text = pair.key.bytes + [UInt8(ascii: "=")] + pair.value.bytes
            texts.append(CatalogText(field: .metadata, text: ByteString(text)))
        }
        return texts
    }

    private static func address(_ host: ByteString, port: Int32) -> CatalogText {
        if port == 0 { return CatalogText(field: .address, text: host) }
        var bytes = host.bytes
        if bytes.contains(UInt8(ascii: ":")) {
            bytes = [UInt8(ascii: "[")] + bytes + [UInt8(ascii: "]")]
        }
        return CatalogText(field: .address, text: ByteString(bytes + Array(":\(port)".utf8)))
    }
}
