import java.util.HashMap;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** The same as pulse.py, with Kafka's producer. Its defaults are idempotence and acks=all. */
public class Pulse {
    public static void main(String[] words) throws InterruptedException {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", words[0]));
        if (words.length > 5) {
            settings.put("request.timeout.ms", words[5]);
            settings.put("socket.connection.setup.timeout.ms", words[5]);
            settings.put("socket.connection.setup.timeout.max.ms", words[5]);
        }
        boolean commits = words[4].equals("transactions");
        if (commits) {
            settings.put("transactional.id", "java");
        }
        var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
        if (commits) {
            producer.initTransactions();
        }
        while (true) {
            if (commits) {
                commit(producer, words[1], Integer.parseInt(words[2]));
            } else {
                write(producer, words[1], Integer.parseInt(words[2]));
            }
            Thread.sleep(Long.parseLong(words[3]));
        }
    }

    static void write(KafkaProducer<byte[], byte[]> producer, String topic, int partitions) {
        IntStream.range(0, partitions).forEach(partition -> {
            long sent = System.nanoTime();
            producer.send(new ProducerRecord<>(topic, partition, null, new byte[100]), (place, error) -> report(partition, sent, error));
        });
    }

    static void commit(KafkaProducer<byte[], byte[]> producer, String topic, int partitions) {
        long sent = System.nanoTime();
        producer.beginTransaction();
        try {
            IntStream.range(0, partitions).forEach(it -> producer.send(new ProducerRecord<>(topic, it, null, new byte[100])));
            producer.commitTransaction();
            IntStream.range(0, partitions).forEach(partition -> report(partition, sent, null));
        } catch (KafkaException error) {
            report(0, sent, error);
            producer.abortTransaction();
        }
    }

    /** On Linux, the clock is that of Python's time.monotonic. */
    static void report(int partition, long sent, Exception error) {
        String outcome = error == null ? "ok" : error.getClass().getSimpleName();
        System.out.println("pulse " + partition + " " + sent + " " + System.nanoTime() + " " + outcome);
    }
}
