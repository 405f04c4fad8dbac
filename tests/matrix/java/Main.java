import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.stream.Collectors;

/** Jedis, Lettuce and Redisson. `../program.py` describes the requests. */
abstract class Main {
    static final String HOST = "127.0.0.1";
    static final String MODE = System.getenv("MODE");
    static final String MASTER = System.getenv("MASTER");
    static final String SCRIPT = System.getenv("SCRIPT");
    static final String PASSWORD = System.getenv("PASSWORD").isEmpty() ? null : System.getenv("PASSWORD");
    static final List<Integer> PORTS = Arrays.stream(System.getenv("PORTS").split(" ")).map(Integer::valueOf).toList();
    static final int PATIENCE_MS = 20_000;
    static final Object NOT_OFFERED = new Object();

    abstract Object answer(String request, String[] words) throws Exception;

    static void heard(String message) {
        System.out.println("> " + message);
    }

    public static void main(String[] arguments) throws Exception {
        Main client = switch (arguments[0]) {
            case "Jedis" -> new WithJedis();
            case "Lettuce" -> new WithLettuce();
            default -> new WithRedisson();
        };
        var lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = lines.readLine()) != null; ) {
            String[] words = line.split(" ");
            try {
                Object result = client.answer(words[0], Arrays.copyOfRange(words, 1, words.length));
                if (result instanceof Collection<?> all) {
                    result = all.stream().map(String::valueOf).collect(Collectors.joining(" "));
                }
                System.out.println(result == NOT_OFFERED ? "?" : "= " + result);
            } catch (Exception error) {
                System.out.println("! " + error + (error.getCause() == null ? "" : ", from " + error.getCause()));
            }
        }
        System.exit(0);
    }
}
