import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** The same as ../python/copy_topic.py, with Kafka's own client, in a group whose partitions the broker assigns. */
public class Copy {
    public static void main(String[] args) {
        while (true) {
            try {
                copy(args[0], args[1], args[2]);
            } catch (KafkaException failure) {
                // The next producer with this id ends the transaction, and the next consumer reads its records again.
                System.out.println(args[2] + ": " + failure);
            }
        }
    }

    static void copy(String address, String topic, String id) {
        Map<String, Object> reading = new HashMap<>(Map.of("bootstrap.servers", address, "group.id", "transfer-" + topic,
                "group.protocol", "consumer", "isolation.level", "read_committed", "enable.auto.commit", false,
                "auto.offset.reset", "earliest"));
        Map<String, Object> writing = new HashMap<>(Map.of("bootstrap.servers", address, "transactional.id", id));
        try (var source = new KafkaConsumer<>(reading, new ByteArrayDeserializer(), new ByteArrayDeserializer());
                var producer = new KafkaProducer<>(writing, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.initTransactions();
            source.subscribe(List.of("in"));
            for (int round = 0; ; round++) {
                var records = source.poll(Duration.ofSeconds(1));
                if (records.isEmpty()) {
                    continue;
                }
                var member = source.groupMetadata();
                // Every fifth batch is written twice, and aborted the first time.
                for (boolean isAborted : round % 5 == 0 ? List.of(true, false) : List.of(false)) {
                    producer.beginTransaction();
                    records.forEach(record -> producer.send(new ProducerRecord<>(topic, record.key(), record.value())));
                    producer.sendOffsetsToTransaction(records.nextOffsets(), member);
                    if (isAborted) {
                        producer.flush();
                        producer.abortTransaction();
                    } else {
                        producer.commitTransaction();
                    }
                }
            }
        }
    }
}
