import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;

/** The same as ../python/transfer.py, with Kafka's own client, which uses the newest protocol of transactions. */
public class Transfer {
    static final int RECORDS = 300;
    static final int BATCH = 20;
    static final TopicPartition IN = new TopicPartition("in", 0);

    public static void main(String[] args) {
        try {
            run();
            System.exit(0);
        } catch (Throwable failure) {
            failure.printStackTrace(System.out);
            System.exit(1);
        }
    }

    static void run() throws Exception {
        try (var filler = producer(null)) {
            for (int n = 0; n < RECORDS; n++) {
                filler.send(new ProducerRecord<>("in", 0, null, "" + n)).get();
            }
        }
        var source = consumer("movers", BATCH, "read_committed");
        source.assign(List.of(IN));
        goBack(source);
        var producer = transactional();
        int rounds = 0;
        while (source.position(IN) < RECORDS) {
            List<ConsumerRecord<String, String>> records = new ArrayList<>();
            source.poll(Duration.ofMillis(500)).forEach(records::add);
            if (records.isEmpty()) {
                continue;
            }
            rounds++;
            try {
                move(producer, source, records, rounds);
            } catch (KafkaException failure) {
                System.out.println("round " + rounds + ": " + failure);
                producer.close(Duration.ZERO);
                producer = transactional();
                goBack(source);
            }
        }
        producer.close();
        source.close();
        judge();
    }

    static void move(KafkaProducer<String, String> producer, KafkaConsumer<String, String> source,
            List<ConsumerRecord<String, String>> records, int round) throws Exception {
        producer.beginTransaction();
        for (var record : records) {
            producer.send(new ProducerRecord<>("out", Integer.parseInt(record.value()) % 3, null, record.value()));
        }
        var next = Map.of(IN, new OffsetAndMetadata(records.get(records.size() - 1).offset() + 1));
        producer.sendOffsetsToTransaction(next, source.groupMetadata());
        if (round == 8) {
            System.out.println("@restart");
            var answer = new BufferedReader(new InputStreamReader(System.in)).readLine();
            check("restarted".equals(answer), "the test answers @restart");
        }
        if (round % 5 == 0) {
            producer.abortTransaction();
            goBack(source);
        } else {
            producer.commitTransaction();
        }
    }

    /** Reads again from the committed offset. */
    static void goBack(KafkaConsumer<String, String> source) {
        var committed = source.committed(java.util.Set.of(IN)).get(IN);
        source.seek(IN, committed == null ? 0 : committed.offset());
    }

    static void judge() {
        var reader = consumer("readers", 500, "read_committed");
        var out = IntStream.range(0, 3).mapToObj(index -> new TopicPartition("out", index)).toList();
        reader.assign(out);
        reader.seekToBeginning(out);
        // A commit is answered before its markers are written. Until then, the reader would find an earlier end.
        var asker = consumer("askers", 1, "read_uncommitted");
        var ends = asker.endOffsets(out);
        asker.close();
        Map<String, Integer> counts = new TreeMap<>();
        while (out.stream().anyMatch(place -> reader.position(place) < ends.get(place))) {
            reader.poll(Duration.ofMillis(500)).forEach(record -> counts.merge(record.value(), 1, Integer::sum));
        }
        reader.close();
        check(counts.size() == RECORDS, "only " + counts.size() + " records arrived");
        check(counts.values().stream().allMatch(count -> count == 1), "doubled records: " + counts);
        System.out.println("{\"moved\": " + counts.size() + "}");
    }

    static KafkaProducer<String, String> transactional() {
        var producer = producer("mover");
        producer.initTransactions();
        return producer;
    }

    static KafkaProducer<String, String> producer(String transactionalId) {
        Map<String, Object> config = config("serializer", "Serializer");
        if (transactionalId != null) {
            config.put("transactional.id", transactionalId);
        }
        return new KafkaProducer<>(config);
    }

    static KafkaConsumer<String, String> consumer(String group, int records, String isolation) {
        Map<String, Object> config = config("deserializer", "Deserializer");
        config.putAll(Map.of("group.id", group, "isolation.level", isolation, "enable.auto.commit", false,
                "auto.offset.reset", "earliest", "max.poll.records", records));
        return new KafkaConsumer<>(config);
    }

    static Map<String, Object> config(String what, String type) {
        String name = "org.apache.kafka.common.serialization.String" + type;
        return new HashMap<>(Map.of(
                "bootstrap.servers", System.getenv("BOOTSTRAP"), "key." + what, name, "value." + what, name));
    }

    static void check(boolean holds, String otherwise) {
        if (!holds) {
            throw new IllegalStateException(otherwise);
        }
    }
}
