import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import java.util.stream.Collectors;
import redis.clients.jedis.ClusterCommandObjects;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.JedisPubSub;
import redis.clients.jedis.RedisClient;
import redis.clients.jedis.RedisClusterClient;
import redis.clients.jedis.RedisProtocol;
import redis.clients.jedis.RedisSentinelClient;
import redis.clients.jedis.UnifiedJedis;

class WithJedis extends Main {
    final UnifiedJedis db = connect(DefaultJedisClientConfig.builder());
    RedisClusterClient reader;

    static UnifiedJedis connect(DefaultJedisClientConfig.Builder options) {
        var config = options.password(PASSWORD).timeoutMillis(PATIENCE_MS).build();
        var forSentinels = DefaultJedisClientConfig.builder().timeoutMillis(PATIENCE_MS).build();
        Set<HostAndPort> nodes = PORTS.stream().map(port -> new HostAndPort(HOST, port)).collect(Collectors.toSet());
        return switch (MODE) {
            case "cluster" -> RedisClusterClient.builder().nodes(nodes).clientConfig(config).build();
            case "sentinel" -> RedisSentinelClient.builder().masterName(MASTER).sentinels(nodes)
                .sentinelClientConfig(forSentinels).clientConfig(config).build();
            default -> RedisClient.builder().hostAndPort(HOST, PORTS.get(0)).clientConfig(config).build();
        };
    }

    static Object subscribe(UnifiedJedis client, String channel) {
        var listener = new JedisPubSub() {
            @Override
            public void onMessage(String from, String message) {
                heard(message);
            }
        };
        new Thread(() -> client.subscribe(listener, channel)).start();
        return "";
    }

    List<UnifiedJedis> primaries() {
        if (!(db instanceof RedisClusterClient)) return List.of(db);
        var found = new HashSet<HostAndPort>();
        try (var seed = new Jedis(HOST, PORTS.get(0), PATIENCE_MS)) {
            for (var shard : seed.clusterShards()) {
                for (var node : shard.getNodes()) {
                    if (node.getRole().equals("master")) found.add(new HostAndPort(node.getIp(), node.getPort().intValue()));
                }
            }
        }
        return found.stream().<UnifiedJedis>map(RedisClient::create).toList();
    }

    @Override
    Object answer(String request, String[] w) throws Exception {
        return switch (request) {
            case "version" -> {
                var properties = new Properties();
                properties.load(Jedis.class.getResourceAsStream("/META-INF/maven/redis.clients/jedis/pom.properties"));
                yield properties.get("version");
            }
            case "set" -> db.set(w[0], w[1]);
            case "get" -> db.get(w[0]);
            case "mget" -> db.mget(w);
            case "transaction" -> {
                if (db instanceof RedisClusterClient) yield NOT_OFFERED;
                try (var both = db.multi()) {
                    both.set(w[0], w[2]);
                    both.set(w[1], w[2]);
                    yield both.exec();
                }
            }
            case "script" -> db.eval(SCRIPT, 2, w);
            case "database" -> connect(DefaultJedisClientConfig.builder().database(1)).set(w[0], w[1]);
            // A cluster client's own scanIteration includes the replicas, as on Redis.
            case "keys" -> primaries().stream().flatMap(node -> node.scanIteration(10, w[0]).collect(new ArrayList<>()).stream()).toList();
            case "subscribe" -> subscribe(db, w[0]);
            case "publish" -> db.publish(w[0], w[1]);
            case "events" -> primaries().stream().map(node -> subscribe(node, w[0])).toList();
            case "replica" -> {
                if (!(db instanceof RedisClusterClient)) yield NOT_OFFERED;
                if (reader == null) {
                    reader = (RedisClusterClient) connect(DefaultJedisClientConfig.builder().readOnlyForRedisClusterReplicas());
                }
                yield reader.executeCommandToReplica(new ClusterCommandObjects(RedisProtocol.RESP3).get(w[0]));
            }
            default -> throw new IllegalArgumentException(request);
        };
    }
}
