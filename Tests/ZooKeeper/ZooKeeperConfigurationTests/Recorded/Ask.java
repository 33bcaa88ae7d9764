import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.FileInputStream;
import java.net.InetSocketAddress;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.apache.zookeeper.server.quorum.QuorumPeerConfig;

/** Prints a line of JSON for each zoo.cfg: what Java and ZooKeeper make of it. */
public class Ask {
    public static void main(String[] paths) throws Exception {
        for (String path : paths) {
            QuorumPeerConfig.setStandaloneEnabled(true);
            QuorumPeerConfig.setReconfigEnabled(false);
            System.getProperties().keySet().removeIf(key -> key.toString().startsWith("zookeeper."));
            Map<String, Object> answer = new TreeMap<>();
            try (FileInputStream file = new FileInputStream(path)) {
                Properties properties = new Properties();
                properties.load(file);
                answer.put("properties", new TreeMap<>(properties));
                QuorumPeerConfig config = new QuorumPeerConfig();
                config.parse(path);
                answer.put("settings", settings(config));
            } catch (Exception error) {
                answer.put("error", (error.getCause() == null ? error : error.getCause()).getMessage());
            }
            System.out.write(new ObjectMapper().writeValueAsBytes(answer));
            System.out.println();
        }
    }

    /** Under the names of Roost's settings. */
    static Map<String, String> settings(QuorumPeerConfig config) {
        Map<String, String> settings = new TreeMap<>();
        settings.put("zookeeperDataDir", config.getDataDir().getPath());
        settings.put("tickMilliseconds", "" + config.getTickTime());
        settings.put("maxClientCnxns", "" + config.getMaxClientCnxns());
        settings.put("minSessionTimeoutMilliseconds", "" + config.getMinSessionTimeout());
        settings.put("maxSessionTimeoutMilliseconds", "" + config.getMaxSessionTimeout());
        settings.put("reconfigEnabled", "" + QuorumPeerConfig.isReconfigEnabled());
        settings.put("observer", "" + config.getPeerType().name().equals("OBSERVER"));
        address(config.getClientPortAddress(), "zookeeperPort", "clientBind", settings);
        address(config.getSecureClientPortAddress(), "zookeeperSecurePort", "zookeeperSecureBind", settings);
        settings.put("serverId", config.isDistributed() ? "" + config.getServerId() : "-1");
        settings.put("ensemble", !config.isDistributed() ? "" : new TreeMap<>(config.getServers()).values().stream()
            .map(server -> "server." + server.id + "=" + server).collect(Collectors.joining(",")));
        return settings;
    }

    static void address(InetSocketAddress address, String port, String bind, Map<String, String> settings) {
        settings.put(port, address == null ? "-1" : "" + address.getPort());
        if (address != null) {
            settings.put(bind, address.getHostString());
        }
    }
}
