// Spring Boot's template, cache and listener. `test_frameworks.py` describes the program.
package spring;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.cache.Cache;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.dao.DataAccessException;
import org.springframework.data.redis.cache.RedisCacheManager;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.data.redis.listener.ChannelTopic;
import org.springframework.data.redis.listener.RedisMessageListenerContainer;

@EnableAutoConfiguration
@EnableCaching
public class Many {
    public static void main(String[] arguments) throws Exception {
        Path folder = Path.of(System.getenv("OUTAGE"));
        boolean exact = System.getenv("EXACT") != null;
        String settings = "--spring.config.location=" + folder.resolve("application.properties");
        try (var context = SpringApplication.run(Many.class, settings, "--logging.level.root=warn")) {
            StringRedisTemplate db = context.getBean(StringRedisTemplate.class);
            Cache cache = context.getBean(RedisCacheManager.class).getCache("spring");
            BlockingQueue<String> heard = new LinkedBlockingQueue<>();
            var listeners = new RedisMessageListenerContainer();
            listeners.setConnectionFactory(db.getConnectionFactory());
            listeners.addMessageListener((message, by) -> heard.add(message.toString()), new ChannelTopic("spring"));
            listeners.afterPropertiesSet();
            listeners.start();

            int number = 0, unknown = 0;
            while (!Files.exists(folder.resolve("over"))) {
                String text = Integer.toString(++number);
                try {
                    cache.putIfAbsent(text, text);
                    String found = cache.get(text, String.class);
                    long counted = db.opsForValue().increment("spring");
                    check(text.equals(found) || (!exact && found == null), "round " + text + " has read " + found);
                    check(exact ? counted == number : counted <= number, "round " + text + " has counted " + counted);
                } catch (DataAccessException error) {
                    if (exact || !NestedExceptionUtils.getMostSpecificCause(error).getMessage().startsWith("UNKNOWN "))
                        throw error;
                    unknown++;
                }
                if (exact) {
                    db.convertAndSend("spring", text);
                    check(text.equals(heard.poll(60, TimeUnit.SECONDS)), "a message is lost or repeated at " + text);
                }
                Files.writeString(folder.resolve("spring"), "");
            }
            listeners.destroy();
            System.out.println(number + " rounds, " + unknown + " unknown");
        }
    }

    static void check(boolean holds, String what) {
        if (!holds) throw new AssertionError(what);
    }
}
