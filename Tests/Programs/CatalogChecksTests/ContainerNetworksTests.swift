import Bytes
import IPAddresses
import LogCommands
import Testing

@testable import CatalogChecks

/// Containers have the same addresses on every machine: programs beside two servers were taken for
/// one.
@Suite struct ContainerNetworksTests {
    private func interface(
        _ address: String,
        _ mask: String = "255.255.0.0",
        isBridge: Bool = false
    ) -> ContainerNetworks.Interface {
        ContainerNetworks.Interface(
            network: IPNetwork(
                IPAddress(ByteString(address)) ?? .v4(0),
                prefixLength: IPAddress(ByteString(mask))?.bits.nonzeroBitCount
            ),
            isBridge: isBridge
        )
    }

    private func contains(_ networks: ContainerNetworks, _ client: String) -> Bool {
        networks.contains(ClientAddress(text: client, port: 4_711))
    }

    @Test func `a server's containers are on its machine, its peers and clients are not`() {
        let networks = ContainerNetworks(
            [
                interface("10.0.0.1"), interface("172.17.0.1", isBridge: true),
                interface("192.168.1.1", "255.255.255.0"),
            ],
            advertised: "10.0.0.1",
            isInContainer: false
        )
        #expect(contains(networks, "172.17.0.9"))
        for client in ["10.0.0.2", "192.168.1.2", "172.18.0.9", "::1"] {
            #expect(!contains(networks, client), "\(client)")
        }
    }

    @Test func `a server in a container has its neighbours on its machine`() {
        let own = [interface("172.18.0.2")]
        for (advertised, isNear) in [("10.0.0.1", true), ("172.18.0.2", false), ("host", false)] {
            let networks = ContainerNetworks(own, advertised: advertised, isInContainer: true)
            #expect(contains(networks, "172.18.0.3") == isNear, "\(advertised)")
            #expect(!contains(networks, "10.0.0.1"))
        }
    }

    @Test func `a bridge that carries the machine's own address is no container's`() {
        let networks = ContainerNetworks(
            [interface("10.0.0.1", isBridge: true)],
            advertised: "10.0.0.1",
            isInContainer: false
        )
        #expect(!contains(networks, "10.0.0.2"))
    }
}
