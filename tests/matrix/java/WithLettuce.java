import io.lettuce.core.KeyValue;
import io.lettuce.core.ReadFrom;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.ScanArgs;
import io.lettuce.core.ScanIterator;
import io.lettuce.core.ScriptOutputType;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.cluster.RedisClusterClient;
import io.lettuce.core.cluster.api.sync.RedisClusterCommands;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;
import io.lettuce.core.pubsub.RedisPubSubAdapter;
import java.time.Duration;

class WithLettuce extends Main {
    static final Duration PATIENCE = Duration.ofMillis(PATIENCE_MS);
    final RedisClusterClient cluster = MODE.equals("cluster")
        ? RedisClusterClient.create(PORTS.stream().map(port -> RedisURI.Builder.redis(HOST, port).withTimeout(PATIENCE).build()).toList())
        : null;
    final RedisClient plain = cluster == null ? RedisClient.create(address(0)) : null;
    final RedisClusterCommands<String, String> db = cluster == null ? plain.connect().sync() : cluster.connect().sync();
    RedisClusterCommands<String, String> reader;
    final RedisPubSubAdapter<String, String> listener = new RedisPubSubAdapter<>() {
        @Override
        public void message(String channel, String message) {
            heard(message);
        }
    };

    static RedisURI address(int database) {
        var address = RedisURI.builder().withDatabase(database).withTimeout(PATIENCE);
        if (MODE.equals("sentinel")) {
            address.withSentinelMasterId(MASTER);
            PORTS.forEach(port -> address.withSentinel(RedisURI.create(HOST, port)));
        } else {
            address.withHost(HOST).withPort(PORTS.get(0));
        }
        return (PASSWORD == null ? address : address.withPassword(PASSWORD.toCharArray())).build();
    }

    RedisClusterCommands<String, String> connectReader() {
        if (cluster != null) {
            var connection = cluster.connect();
            connection.setReadFrom(ReadFrom.REPLICA);
            return connection.sync();
        }
        var connection = MasterReplica.connect(plain, StringCodec.UTF8, address(0));
        connection.setReadFrom(ReadFrom.REPLICA);
        return connection.sync();
    }

    Object subscribe(String channel) {
        var connection = cluster == null ? plain.connectPubSub() : cluster.connectPubSub();
        connection.addListener(listener);
        connection.sync().subscribe(channel);
        return "";
    }

    Object subscribeAtPrimaries(String channel) {
        var connection = cluster.connectPubSub();
        connection.setNodeMessagePropagation(true);
        connection.addListener(listener);
        connection.sync().upstream().commands().subscribe(channel);
        return "";
    }

    @Override
    Object answer(String request, String[] w) {
        return switch (request) {
            case "version" -> RedisClient.class.getPackage().getImplementationVersion().replaceAll("\\.RELEASE.*", "");
            case "set" -> db.set(w[0], w[1]);
            case "get" -> db.get(w[0]);
            case "mget" -> db.mget(w).stream().map(KeyValue::getValue).toList();
            case "transaction" -> {
                if (cluster != null) yield NOT_OFFERED;
                var both = (RedisCommands<String, String>) db;
                both.multi();
                both.set(w[0], w[2]);
                both.set(w[1], w[2]);
                yield both.exec().stream().toList();
            }
            case "script" -> db.<String>eval(SCRIPT, ScriptOutputType.VALUE, w);
            case "database" -> plain.connect(address(1)).sync().set(w[0], w[1]);
            case "keys" -> ScanIterator.scan(db, ScanArgs.Builder.matches(w[0])).stream().toList();
            case "subscribe" -> subscribe(w[0]);
            case "publish" -> db.publish(w[0], w[1]);
            case "events" -> cluster == null ? subscribe(w[0]) : subscribeAtPrimaries(w[0]);
            case "replica" -> (reader = reader == null ? connectReader() : reader).get(w[0]);
            default -> throw new IllegalArgumentException(request);
        };
    }
}
