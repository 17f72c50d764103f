// Java's KafkaShareConsumer in all its modes, the dead-letter queue, and a kill of the broker.

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

public class Queues {
    static final String BOOTSTRAP = System.getenv("BOOTSTRAP");
    static final Duration POLL = Duration.ofMillis(100);
    static final String EXPLICIT = "share.acknowledgement.mode=explicit";
    static final String EARLIEST = "share.auto.offset.reset=earliest";
    static final String COPY = "errors.deadletterqueue.copy.record.enable=true";
    static final String DLQ = "errors.deadletterqueue.topic.name=";
    static Admin admin;

    public static void main(String[] arguments) throws Exception {
        admin = Admin.create(properties());
        kill();
        List<Callable<Void>> all = new ArrayList<>();
        all.addAll(List.of(Queues::implicit, Queues::deadLetters, Queues::locks, Queues::transactions));
        all.addAll(List.of(Queues::byDuration, Queues::compacted));
        if (List.of(arguments).contains("expiry")) all.add(Queues::expiry);
        for (Future<Void> done : Executors.newCachedThreadPool(Queues::daemon).invokeAll(all)) done.get();
        System.out.println("{\"ok\": true}");
        System.exit(0);
    }

    /** Records that were not accepted come again, accepted ones do not, and a rejected one reaches its topic. */
    static void kill() throws Exception {
        prepare("kill", 2, EARLIEST, "share.delivery.count.limit=10", DLQ + "dlq.kill", COPY);
        produce("kill", 2, 200);
        Set<Integer> finished = new HashSet<>();
        var consumer = consumer("kill", EXPLICIT, "share.acquire.mode=record_limit", "max.poll.records=30");
        // The first record of each poll is released, so that the start offsets cannot pass all accepted records.
        int rejected = -1;
        for (int polls = 0; polls < 4; polls++) {
            List<ConsumerRecord<String, String>> records = next(consumer);
            for (var record : records.subList(1, records.size())) {
                if (rejected < 0) rejected = number(record);
                consumer.acknowledge(record, number(record) == rejected ? AcknowledgeType.REJECT : AcknowledgeType.ACCEPT);
                check(finished.add(number(record)), "twice before the kill: " + record);
            }
            consumer.acknowledge(records.get(0), AcknowledgeType.RELEASE);
            commit(consumer);
        }
        var interrupted = next(consumer);
        System.out.println("@restart");
        new BufferedReader(new InputStreamReader(System.in)).readLine();
        interrupted.forEach(record -> consumer.acknowledge(record, AcknowledgeType.RELEASE));
        consumer.commitSync();
        while (finished.size() < 200) {
            var records = next(consumer);
            for (var record : records) {
                check(!finished.contains(number(record)), "again after the kill: " + record);
                consumer.acknowledge(record);
            }
            boolean isConfirmed = consumer.commitSync().values().stream().noneMatch(Optional::isPresent);
            if (isConfirmed) records.forEach(record -> finished.add(number(record)));
        }
        String letter = letters("dlq.kill", 1).get(0);
        check(letter.startsWith("k" + rejected + " " + rejected + " kill "), letter);
        consumer.close();
        awaitNoLag("kill", 2);
    }

    /** Two consumers share three partitions, and each record is delivered once. */
    static Void implicit() throws Exception {
        prepare("implicit", 3, EARLIEST);
        produce("implicit", 3, 5000);
        Set<Integer> seen = ConcurrentHashMap.newKeySet();
        Callable<Void> member = () -> {
            try (var consumer = consumer("implicit")) {
                while (seen.size() < 5000) {
                    for (var record : consumer.poll(POLL)) check(seen.add(number(record)), "twice: " + record);
                    consumer.commitAsync();
                }
                commit(consumer);
            }
            return null;
        };
        for (Future<Void> done : Executors.newCachedThreadPool(Queues::daemon).invokeAll(List.of(member, member))) done.get();
        awaitNoLag("implicit", 3);
        return null;
    }

    /** Without copies, a rejected record and one at the delivery limit get letters with headers only. */
    static Void deadLetters() throws Exception {
        prepare("dead", 1, EARLIEST, DLQ + "dlq.dead", "share.delivery.count.limit=3");
        produce("dead", 1, 4);
        try (var consumer = consumer("dead", EXPLICIT)) {
            for (int deliveries = 0; deliveries < 6; commit(consumer)) {
                for (var record : next(consumer)) {
                    var types = List.of(AcknowledgeType.ACCEPT, AcknowledgeType.REJECT, AcknowledgeType.RELEASE);
                    consumer.acknowledge(record, types.get(number(record) % 3));
                    deliveries++;
                }
            }
        }
        List<String> letters = letters("dlq.dead", 2);
        check(letters.equals(List.of(
            "null null dead 0 1 dead 1 Offset rejected by client.",
            "null null dead 0 2 dead 3 Offset delivery count exceeded the threshold.")), letters);
        awaitNoLag("dead", 1);
        return null;
    }

    /** A record comes again when its lock expires, and the first consumer's acknowledgement is then too late. */
    static Void locks() throws Exception {
        prepare("locks", 1, EARLIEST);
        produce("locks", 1, 1);
        try (var slow = consumer("locks", EXPLICIT); var other = consumer("locks")) {
            var record = next(slow).get(0);
            configure("locks", "share.record.lock.duration.ms=1000");
            // Without the renewal, the lock would outlast the test.
            slow.acknowledge(record, AcknowledgeType.RENEW);
            commit(slow);
            check(next(slow).get(0).offset() == record.offset(), "a renewed record is returned again");
            var again = next(other).get(0);
            check(again.deliveryCount().get() >= 2, again);
            slow.acknowledge(record);
            check(slow.commitSync().values().stream().allMatch(Optional::isPresent), "a late acknowledgement counts");
        }
        return null;
    }

    /** With read_committed, aborted records are skipped. Deleted ones always are. */
    static Void transactions() throws Exception {
        prepare("txn", 1, EARLIEST, "share.isolation.level=read_committed");
        try (var producer = producer("transactional.id=txn")) {
            producer.initTransactions();
            for (int number = 0; number < 6; number++) {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>("txn", "" + number)).get();
                if (number % 2 == 0) producer.abortTransaction(); else producer.commitTransaction();
            }
        }
        admin.deleteRecords(Map.of(new TopicPartition("txn", 0), RecordsToDelete.beforeOffset(3))).all().get();
        List<Integer> seen = new ArrayList<>();
        try (var consumer = consumer("txn")) {
            while (!seen.contains(5)) next(consumer).forEach(record -> seen.add(number(record)));
        }
        check(seen.equals(List.of(3, 5)), seen);
        return null;
    }

    /** A new group begins with the first record that is young enough, or at the end if none is. */
    static Void byDuration() throws Exception {
        prepare("age", 2, "share.auto.offset.reset=by_duration:PT1H");
        long old = System.currentTimeMillis() - 7_200_000;
        try (var producer = producer(); var consumer = consumer("age")) {
            for (int n = 0; n < 4; n++) producer.send(new ProducerRecord<>("age", n % 2, n == 2 ? null : (Long) old, "k", "" + n));
            producer.flush();
            check(next(consumer).stream().map(Queues::number).toList().equals(List.of(2)), "an old record is delivered");
            producer.send(new ProducerRecord<>("age", 1, "k", "4"));
            check(number(next(consumer).get(0)) == 4, "an old record is delivered");
        }
        return null;
    }

    /** Compaction leaves holes within batches and between them, wider than the records in flight. Members pass over them. */
    static Void compacted() throws Exception {
        var settings = Map.of("cleanup.policy", "compact", "segment.ms", "1", "min.cleanable.dirty.ratio", "0");
        admin.createTopics(List.of(new NewTopic("holes", 1, (short) 1).configs(settings))).all().get();
        configure("holes", EARLIEST, "share.partition.max.record.locks=100");
        Set<Integer> kept = IntStream.range(0, 1000).filter(n -> n % 333 == 0 || n % 333 == 7).boxed().collect(Collectors.toSet());
        try (var producer = producer("batch.size=1000")) {
            for (int n = 0; n < 1000; n++) producer.send(new ProducerRecord<>("holes", kept.contains(n) ? "k" + n : "k999", "" + n));
            producer.send(new ProducerRecord<>("holes", 0, System.currentTimeMillis() + 60_000, "last", "1000"));
            producer.flush();
            producer.send(new ProducerRecord<>("holes", 0, System.currentTimeMillis() + 120_000, "active", "1001"));
        }
        kept.addAll(List.of(1000, 1001));
        while (!letters("holes", kept.size()).get(kept.size() - 1).startsWith("active")) Thread.sleep(200);
        List<Integer> seen = new ArrayList<>();
        try (var consumer = consumer("holes", "share.acquire.mode=record_limit", "max.poll.records=40")) {
            while (!seen.contains(1001)) next(consumer).forEach(record -> seen.add(number(record)));
            commit(consumer);
        }
        check(seen.equals(kept.stream().sorted().toList()), seen);
        awaitNoLag("holes", 1);
        return null;
    }

    /** A group without members has more old records than may be in flight. They move, and a young one stays. */
    static Void expiry() throws Exception {
        prepare("late", 1, DLQ + "dlq.late", COPY, "share.partition.max.record.locks=100",
            "ringlog.deadletterqueue.after.ms=1000");
        admin.alterShareGroupOffsets("late", Map.of(new TopicPartition("late", 0), 0L)).all().get();
        produce("late", 1, 250);
        try (var producer = producer()) {
            producer.send(new ProducerRecord<>("late", 0, System.currentTimeMillis() + 3_000_000, "k", "250"));
        }
        List<String> letters = letters("dlq.late", 250);
        check(letters.get(249).equals("k249 249 late 0 249 late 0 Offset not acknowledged in time."), letters);
        try (var consumer = consumer("late")) {
            check(number(next(consumer).get(0)) == 250, "an expired record is delivered");
        }
        return null;
    }

    /** Creates a topic, and sets up the group with the same name. */
    static void prepare(String name, int partitions, String... settings) throws Exception {
        admin.createTopics(List.of(new NewTopic(name, partitions, (short) 1))).all().get();
        configure(name, settings);
    }

    static void configure(String group, String... settings) throws Exception {
        var changes = Stream.of(settings).map(it -> it.split("=", 2))
            .map(it -> new AlterConfigOp(new ConfigEntry(it[0], it[1]), AlterConfigOp.OpType.SET)).toList();
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, group), changes)).all().get();
    }

    static void produce(String topic, int partitions, int count) {
        try (var producer = producer("compression.type=lz4", "batch.size=1000")) {
            for (int n = 0; n < count; n++) producer.send(new ProducerRecord<>(topic, n % partitions, "k" + n, "" + n));
        }
    }

    /** The first dead letters of a topic: key, value and the values of the headers. */
    static List<String> letters(String topic, int count) {
        List<String> letters = new ArrayList<>();
        var settings = properties("auto.offset.reset=earliest", "allow.auto.create.topics=false");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(new TopicPartition(topic, 0)));
            while (letters.size() < count) {
                for (var record : consumer.poll(POLL)) {
                    var headers = Stream.of(record.headers().toArray()).map(it -> new String(it.value()));
                    letters.add(record.key() + " " + record.value() + " " + headers.collect(Collectors.joining(" ")));
                }
            }
        }
        return letters;
    }

    static void awaitNoLag(String group, int partitions) throws Exception {
        while (true) {
            var asked = admin.listShareGroupOffsets(Map.of(group, new ListShareGroupOffsetsSpec()));
            var all = asked.partitionsToOffsetInfo(group).get().values().stream();
            if (all.filter(it -> it != null && it.lag().equals(Optional.of(0L))).count() == partitions) return;
            Thread.sleep(50);
        }
    }

    static List<ConsumerRecord<String, String>> next(ShareConsumer<String, String> consumer) {
        List<ConsumerRecord<String, String>> records = new ArrayList<>();
        while (records.isEmpty()) consumer.poll(POLL).forEach(records::add);
        return records;
    }

    static void commit(ShareConsumer<String, String> consumer) {
        var results = consumer.commitSync();
        check(results.values().stream().noneMatch(Optional::isPresent), results);
    }

    static ShareConsumer<String, String> consumer(String name, String... settings) {
        var properties = properties(settings);
        properties.put("group.id", name);
        var consumer = new KafkaShareConsumer<>(properties, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(name));
        return consumer;
    }

    static Producer<String, String> producer(String... settings) {
        return new KafkaProducer<>(properties(settings), new StringSerializer(), new StringSerializer());
    }

    static Properties properties(String... settings) {
        Properties properties = new Properties();
        properties.put("bootstrap.servers", BOOTSTRAP);
        for (String setting : settings) properties.put(setting.split("=")[0], setting.split("=")[1]);
        return properties;
    }

    static int number(ConsumerRecord<String, String> record) {
        return Integer.parseInt(record.value());
    }

    static Thread daemon(Runnable work) {
        Thread thread = new Thread(work);
        thread.setDaemon(true);
        return thread;
    }

    static void check(boolean holds, Object what) {
        if (holds) return;
        new AssertionError(what).printStackTrace();
        Runtime.getRuntime().halt(1);
    }
}
