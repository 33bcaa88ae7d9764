package import Bytes

/// What it costs to read a row of the catalog, and to write it.
package struct RowWeight {
    package private(set) var toRead = 0
    private(set) var toWrite = 0

    init() {}

    package init(of node: NodeDefinition) {
        let elements = (node.metadata?.count ?? 0) + (node.taggedAddresses?.count ?? 0)
        self.init(of: node, names: node.name.bytes.count, elements: elements)
    }

    package init(of service: ServiceDefinition, on node: ByteString) {
        let (name, tags) = (service.name.bytes.count, service.tags?.count ?? 0)
        let names = name + service.id.bytes.count + node.bytes.count
        let elements = tags + (service.metadata?.count ?? 0) + (service.taggedAddresses?.count ?? 0)
        self.init(of: service, names: names + service.kind.bytes.count, elements: elements)
        toWrite += tags * (CatalogCostLimits.tagWeight + names)
    }

    package init(of check: CheckDefinition) {
        let names = check.status.text.bytes.count + check.serviceName.bytes.count
        self.init(of: check, names: names, elements: check.serviceTags?.count ?? 0)
    }

    mutating func raise(to other: RowWeight) {
        (toRead, toWrite) = (max(toRead, other.toRead), max(toWrite, other.toWrite))
    }

    private init(of definition: some Definition, names: Int, elements: Int) {
        var writer = ByteWriter(reserving: 256)
        definition.encodeRow(into: &writer)
        toRead += writer.count + names * CatalogCostLimits.nameWeight
        toRead += elements * CatalogCostLimits.elementWeight
        toWrite = toRead
    }
}
