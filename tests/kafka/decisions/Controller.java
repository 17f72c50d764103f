import java.util.function.Supplier;
import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.Utils;

/**
 * Kafka's controller with another clock. A broker's session has ended whenever a new process registers, and at no other time.
 * So a restart of a broker needs no waiting, and a slow machine fences nobody.
 */
public class Controller implements Time {
    private static final long YEAR_NS = 365L * 24 * 3600 * 1_000_000_000;

    public static void main(String[] words) throws Exception {
        KafkaRaftServer server = new KafkaRaftServer(KafkaConfig.fromProps(Utils.loadProps(words[0])), new Controller());
        server.startup();
        server.awaitShutdown();
    }

    public long nanoseconds() {
        String caller = StackWalker.getInstance().walk(frames -> frames.skip(1).findFirst()).get().getMethodName();
        return SYSTEM.nanoseconds() + (caller.equals("hasValidSession") ? YEAR_NS : 0);
    }

    public long milliseconds() {
        return SYSTEM.milliseconds();
    }

    public void sleep(long ms) {
        SYSTEM.sleep(ms);
    }

    public void waitObject(Object object, Supplier<Boolean> condition, long deadlineMs) throws InterruptedException {
        SYSTEM.waitObject(object, condition, deadlineMs);
    }
}
