import io.lettuce.core.RedisURI;
import io.lettuce.core.SslOptions;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import java.io.File;
import java.io.FileInputStream;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.Set;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisClient;

/** Jedis and Lettuce with TLS: CA_FILE PORT. */
class Secure {
    static final String HOST = "localhost";

    public static void main(String[] arguments) throws Exception {
        File authority = new File(arguments[0]);
        int port = Integer.parseInt(arguments[1]);
        jedis(authority, port);
        lettuce(authority, port);
    }

    static void jedis(File authority, int port) throws Exception {
        KeyStore trusted = KeyStore.getInstance(KeyStore.getDefaultType());
        trusted.load(null);
        try (FileInputStream file = new FileInputStream(authority)) {
            trusted.setCertificateEntry("ca", CertificateFactory.getInstance("X.509").generateCertificate(file));
        }
        TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
        factory.init(trusted);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(null, factory.getTrustManagers(), null);
        var config = DefaultJedisClientConfig.builder().ssl(true).sslSocketFactory(context.getSocketFactory()).build();
        HostAndPort node = new HostAndPort(HOST, port);
        try (var client = RedisClient.builder().hostAndPort(node).clientConfig(config).build()) {
            client.set("jedis", "plain");
            System.out.println("jedis " + client.get("jedis"));
        }
        var cluster = redis.clients.jedis.RedisClusterClient.builder().nodes(Set.of(node)).clientConfig(config);
        try (var client = cluster.build()) {
            client.set("jedis", "cluster");
            System.out.println("jedis " + client.get("jedis"));
        }
    }

    static void lettuce(File authority, int port) {
        try (RedisClusterClient client = RedisClusterClient.create(
                RedisURI.builder().withHost(HOST).withPort(port).withSsl(true).build())) {
            client.setOptions(ClusterClientOptions.builder()
                    .sslOptions(SslOptions.builder().trustManager(authority).build()).build());
            var commands = client.connect().sync();
            commands.set("lettuce", "cluster");
            System.out.println("lettuce " + commands.get("lettuce"));
        }
    }
}
