import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.redisson.Redisson;
import org.redisson.api.BatchOptions;
import org.redisson.api.RScript;
import org.redisson.api.RedissonClient;
import org.redisson.api.options.KeysScanOptions;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;

class WithRedisson extends Main {
    final RedissonClient db = connect(0);

    static RedissonClient connect(int database) {
        // The checks read the values, which the default codec would serialize.
        var config = new Config().setCodec(StringCodec.INSTANCE).setPassword(PASSWORD);
        String[] nodes = PORTS.stream().map(port -> "redis://" + HOST + ":" + port).toArray(String[]::new);
        var servers = switch (MODE) {
            case "cluster" -> config.useClusterServers().addNodeAddress(nodes);
            case "sentinel" -> config.useSentinelServers().setMasterName(MASTER).addSentinelAddress(nodes).setDatabase(database);
            default -> config.useSingleServer().setAddress(nodes[0]).setDatabase(database);
        };
        servers.setTimeout(PATIENCE_MS).setConnectTimeout(PATIENCE_MS);
        return Redisson.create(config);
    }

    static Object set(RedissonClient client, String key, String value) {
        client.getBucket(key).set(value);
        return "";
    }

    @Override
    Object answer(String request, String[] w) throws Exception {
        return switch (request) {
            case "version" -> Redisson.class.getPackage().getImplementationVersion();
            case "set" -> set(db, w[0], w[1]);
            // It reads from replicas by default.
            case "get", "replica" -> db.getBucket(w[0]).get();
            case "mget" -> Arrays.stream(w).map(db.getBuckets().get(w)::get).toList();
            case "transaction" -> {
                var both = db.createBatch(BatchOptions.defaults().executionMode(BatchOptions.ExecutionMode.IN_MEMORY_ATOMIC));
                both.getBucket(w[0]).setAsync(w[2]);
                both.getBucket(w[1]).setAsync(w[2]);
                yield both.execute().getResponses();
            }
            case "script" -> db.getScript().<Object>eval(w[0], RScript.Mode.READ_WRITE, SCRIPT, RScript.ReturnType.VALUE, List.<Object>of(w[0], w[1]));
            case "database" -> {
                var other = connect(1);
                set(other, w[0], w[1]);
                other.shutdown();
                yield "";
            }
            case "keys" -> db.getKeys().getKeysStream(KeysScanOptions.defaults().pattern(w[0])).toList();
            case "subscribe" -> db.getTopic(w[0]).addListener(String.class, (channel, message) -> heard(message));
            case "publish" -> db.getTopic(w[0]).publish(w[1]);
            // For a pattern of key-space events, it subscribes at all primaries by itself.
            case "events" -> db.getPatternTopic(w[0]).addListener(String.class, (pattern, channel, key) -> heard(key));
            case "lock" -> {
                var lock = db.getLock(w[0]);
                lock.lock();
                if (CompletableFuture.supplyAsync(lock::tryLock).get()) throw new IllegalStateException("two threads have the lock");
                lock.unlock();
                yield "";
            }
            default -> throw new IllegalArgumentException(request);
        };
    }
}
