import Bytes
import ConsulProtocol
import ConsulServer
import HTTP
import JSON
import LogCommands
import StateMachine

/// Reads a page of services, nodes, instances or checks. One pass counts and selects the rows by
/// their outlines; only those of the page are read whole.
final class PageEvaluation {
    private let page: CatalogPage
    private let rights: RowRights
    private var hasHiddenRows = false

    /// The instances of one service.
    private struct Service {
        let name: ByteString
        var instances = HealthCounts()
        var tags: Set<ByteString> = []
        var latestTags: [ByteString] = []

        mutating func add(tags more: [ByteString], health: Health) {
            instances[health] += 1
            if more != latestTags { tags.formUnion(more) }
            latestTags = more
        }
    }

    init(_ page: CatalogPage, rights: RowRights) {
        self.page = page
        self.rights = rights
    }

    func result(in view: borrowing StateView) throws(StateError) -> QueryResult {
        var json =
            switch page.rows {
            case .services: try services(in: view)
            case .nodes: try nodes(in: view)
            case .instances: try instances(in: view)
            case .checks: try checks(in: view)
            }
        json.endObject()
        return QueryResult(response: .json(json.bytes), index: 0, hasHiddenRows: hasHiddenRows)
    }

    private func mayRead(node: ByteString, service: ByteString = "") -> Bool {
        if rights.mayRead(node: node), rights.mayRead(service: service) { return true }
        hasHiddenRows = true
        return false
    }

    private func isListed(_ instance: InstanceOutline) -> Bool {
        page.isOf(service: instance.service.name)
            && mayRead(node: instance.node, service: instance.service.name)
    }

    private func services(in view: borrowing StateView) throws(StateError) -> JSONWriter {
        let failing = try FailingChecks(on: page.node, in: view)
        // By the name in lower case, as queries for instances find them.
        var services: [ByteString: Service] = [:]
        try view.forEachInstance(on: page.node) { instance in
            guard isListed(instance) else { return }
            let name = instance.service.name
            services[name.lowercased, default: Service(name: name)]
                .add(tags: instance.service.tags, health: failing.health(of: instance))
        }
        var selection = PageSelection<Service>(page)
        var instances = HealthCounts()
        for (position, service) in services.sorted(by: { $0.key < $1.key })
        where page.finds(in: [service.name] + service.tags) {
            selection.add(service, health: service.instances.worst, at: position)
            for health in Health.allCases { instances[health] += service.instances[health] }
        }
        var json = selection.json { (service: Service, json: inout JSONWriter) in
            json.member("Name", service.name)
            json.name("Tags")
            json.texts(Array(service.tags.sorted().prefix(ConsulLimits.Surveys.tagsMax)))
            service.instances.write(as: "Instances", to: &json)
        }
        instances.write(as: "Instances", to: &json)
        return json
    }

    private func nodes(in view: borrowing StateView) throws(StateError) -> JSONWriter {
        let failing = try FailingChecks(on: page.node, in: view)
        var selection = PageSelection<NodeOutline>(page)
        try view.forEachNode(named: page.node) { node in
            guard mayRead(node: node.name), page.finds(in: [node.name, node.address]) else {
                return
            }
            selection.add(node, health: failing.health(ofNode: node.name), at: node.position)
        }
        return try selection.json {
            (node: NodeOutline, json: inout JSONWriter) throws(StateError) in
            var instances = HealthCounts()
            try view.forEachInstance(on: node.name) { instance in
                if isListed(instance) { instances[failing.health(of: instance)] += 1 }
            }
            json.member("Name", node.name)
            json.member("Address", node.address)
            instances.write(as: "Instances", to: &json)
            json.name("Node")
            if let record = try view.node(node.name) { json.node(record) } else { json.null() }
            json.name("Checks")
            json.beginArray()
            for check in try view.checks(node: node.name, service: "") { json.check(check) }
            json.endArray()
        }
    }

    private func instances(in view: borrowing StateView) throws(StateError) -> JSONWriter {
        let failing = try FailingChecks(on: page.node, in: view)
        var selection = PageSelection<InstanceOutline>(page)
        try view.forEachInstance(on: page.node) { row in
            guard isListed(row),
                page.finds(in: [row.node, row.id, row.service.name] + row.service.tags)
            else { return }
            selection.add(row, health: failing.health(of: row), at: row.position)
        }
        return try selection.json {
            (row: InstanceOutline, json: inout JSONWriter) throws(StateError) in
            guard let service = try view.service(node: row.node, id: row.id) else { return }
            for instance in try view.instances(of: [service]) {
                HealthEvaluation.writeMembers(of: instance, to: &json)
            }
        }
    }

    private func checks(in view: borrowing StateView) throws(StateError) -> JSONWriter {
        var selection = PageSelection<CheckOutline>(page)
        try view.forEachCheck(on: page.node, skippingPassing: false) { row in
            guard page.isOf(service: row.serviceName),
                mayRead(node: row.node, service: row.serviceName),
                page.finds(in: [row.node, row.id, row.name, row.serviceName])
            else { return }
            selection.add(row, health: Health(row), at: row.position)
        }
        return try selection.json {
            (row: CheckOutline, json: inout JSONWriter) throws(StateError) in
            guard let check = try view.check(node: row.node, id: row.id) else { return }
            json.name("Check")
            json.check(check)
        }
    }
}
