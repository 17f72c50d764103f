import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A member of a consumer group, for ../python/consumer_group.py. Its arguments are the protocol and the topic. */
public class Member {
    public static void main(String[] args) throws Exception {
        var consumer = new KafkaConsumer<String, String>(Map.of(
                "bootstrap.servers", System.getenv("BOOTSTRAP"), "group.id", "workers", "group.protocol", args[0],
                "auto.offset.reset", "earliest", "enable.auto.commit", false,
                "key.deserializer", StringDeserializer.class, "value.deserializer", StringDeserializer.class));
        var main = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            consumer.wakeup();
            try {
                main.join();
            } catch (InterruptedException stopped) {
                main.interrupt();
            }
        }));
        consumer.subscribe(List.of(args[1]), new ConsumerRebalanceListener() {
            public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
                say("+", partitions);
            }

            public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
                say("-", partitions);
            }
        });
        try (consumer) {
            while (true) {
                var records = consumer.poll(Duration.ofMillis(200));
                records.forEach(record -> say("=" + record.value(), List.of()));
                if (!records.isEmpty()) {
                    commit(consumer);
                }
            }
        } catch (WakeupException stopped) {
            say("stopped", List.of());
        }
    }

    /** A rebalance can refuse a commit. The member stays, and the records may be delivered again. */
    static void commit(KafkaConsumer<String, String> consumer) {
        try {
            consumer.commitSync();
        } catch (CommitFailedException | RebalanceInProgressException refused) {
            say("! " + refused, List.of());
        }
    }

    static void say(String what, Collection<TopicPartition> partitions) {
        var line = new StringBuilder(System.nanoTime() + " " + what);
        partitions.forEach(partition -> line.append(" ").append(partition.partition()));
        System.out.println(line);
        System.out.flush();
    }
}
