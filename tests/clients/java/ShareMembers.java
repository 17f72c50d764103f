// Members of share groups for scripts/trials/share-faults.py. They act by chance, and print each step before they take it.
//
//     ShareMembers work ADDRESS NAME LOCK_MS GROUP...   an implicit and an explicit member for each group
//     ShareMembers wait ADDRESS PARTITIONS GROUP...     ends when no group has a lag

import java.io.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.StringDeserializer;

public class ShareMembers {
    static final Duration POLL = Duration.ofMillis(30);
    // Without a buffer, so a kill loses no line.
    static final OutputStream HISTORY = new FileOutputStream(FileDescriptor.err);

    record Place(int partition, long offset) {
        Place(ConsumerRecord<?, ?> record) {
            this(record.partition(), record.offset());
        }
    }

    final Random chance = new Random();
    final String name, group;
    final boolean isExplicit;
    final long lockMs;
    final Map<Place, ConsumerRecord<String, String>> renewed = new HashMap<>();
    final StringBuilder lines = new StringBuilder();
    // The beginning of the last poll that found the client's buffer empty. Later records were acquired about then, or after it.
    long emptyAt = System.nanoTime();
    int renewalsLeft;

    ShareMembers(String name, String group, boolean isExplicit, long lockMs) {
        this.name = name;
        this.group = group;
        this.isExplicit = isExplicit;
        this.lockMs = lockMs;
    }

    public static void main(String[] words) throws Exception {
        List<String> all = List.of(words);
        if (words[0].equals("wait")) {
            awaitNoLag(words[1], Integer.parseInt(words[2]), all.subList(3, all.size()));
            return;
        }
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace(System.out);
            Runtime.getRuntime().halt(1);
        });
        for (String group : all.subList(4, all.size())) {
            for (boolean isExplicit : List.of(false, true)) {
                new Thread(() -> {
                    for (int life = 0; ; life++) {
                        String name = words[2] + "/" + (isExplicit ? "explicit" : "implicit") + life;
                        new ShareMembers(name, group, isExplicit, Long.parseLong(words[3])).live(words[1]);
                    }
                }).start();
            }
        }
    }

    /** Works for about half a minute, and then closes, mostly with records in its hands. */
    void live(String address) {
        String mode = chance.nextBoolean() ? "record_limit" : "batch_optimized";
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "group.id", group, "client.id", group + "/" + name,
            "share.acknowledgement.mode", isExplicit ? "explicit" : "implicit", "share.acquire.mode", mode,
            "max.poll.records", List.of(7, 50, 500).get(chance.nextInt(3)), "reconnect.backoff.max.ms", 200,
            "retry.backoff.max.ms", 200, "enable.metrics.push", false);
        long end = System.nanoTime() + chance.nextLong(10_000_000_000L, 50_000_000_000L);
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.setAcknowledgementCommitCallback(this::answered);
            consumer.subscribe(List.of("jobs"));
            note("mode", mode);
            while (true) {
                var records = poll(consumer);
                if (!records.isEmpty() && System.nanoTime() > end || hasTwins(records)) break;
                if (!records.isEmpty()) work(consumer, records);
            }
            note("left");
            flush();
        }
    }

    /** A lock has expired in the client's buffer, and the record has come again. The client cannot acknowledge both. */
    static boolean hasTwins(ConsumerRecords<String, String> records) {
        Set<Place> places = new HashSet<>();
        records.forEach(record -> places.add(new Place(record)));
        return places.size() < records.count();
    }

    ConsumerRecords<String, String> poll(ShareConsumer<String, String> consumer) {
        long began = System.nanoTime();
        // While it renews locks, the client does not look at its buffer.
        boolean looks = renewed.isEmpty();
        try {
            var records = consumer.poll(POLL);
            if (records.isEmpty() && looks) emptyAt = began;
            for (var record : records) {
                if (renewed.remove(new Place(record)) == record) continue;
                note("got", record.partition(), record.offset(), record.value(), record.deliveryCount().get(), emptyAt);
            }
            flush();
            return records;
        } catch (KafkaException error) {
            note("error", error.getClass().getSimpleName());
            error.printStackTrace(System.out);
            sleep(100);
            return ConsumerRecords.empty();
        }
    }

    void work(ShareConsumer<String, String> consumer, ConsumerRecords<String, String> records) {
        if (renewalsLeft == 0 && isExplicit && chance.nextInt(150) == 0) renewalsLeft = 5;
        boolean renews = renewalsLeft > 0 && --renewalsLeft > 0;
        // Implicit members accept everything. They are slower, so that records reach the delivery limit.
        long pauseMs = chance.nextInt(isExplicit ? 10 : Math.min(200, 10 * records.count()));
        if (chance.nextInt(200) == 0) pauseMs = chance.nextBoolean() ? lockMs / 2 : lockMs * 6 / 5;
        sleep(renews ? lockMs / 3 : pauseMs);
        for (var record : records) {
            AcknowledgeType type = !isExplicit ? AcknowledgeType.ACCEPT : renews ? AcknowledgeType.RENEW : verdict(record);
            note("sent", record.partition(), record.offset(), type);
            if (renews) renewed.put(new Place(record), record);
            if (isExplicit) consumer.acknowledge(record, type);
        }
        flush();
        // Otherwise the next fetch has the acknowledgements.
        switch (chance.nextInt(3)) {
            case 0 -> consumer.commitSync();
            case 1 -> consumer.commitAsync();
        }
    }

    AcknowledgeType verdict(ConsumerRecord<String, String> record) {
        int lot = chance.nextInt(10);
        if (record.offset() % 20 == 0 || lot == 0) return AcknowledgeType.RELEASE;
        return lot == 1 ? AcknowledgeType.REJECT : AcknowledgeType.ACCEPT;
    }

    void answered(Map<TopicIdPartition, Set<Long>> all, Exception error) {
        all.forEach((partition, offsets) -> offsets.forEach(offset -> {
            note("answer", partition.partition(), offset, error == null ? "confirmed" : error.getClass().getSimpleName());
            if (error != null) renewed.remove(new Place(partition.partition(), offset));
        }));
        flush();
    }

    void note(Object... words) {
        lines.append(System.nanoTime()).append(' ').append(group).append(' ').append(name);
        for (Object word : words) lines.append(' ').append(word);
        lines.append('\n');
    }

    void flush() {
        try {
            if (!lines.isEmpty()) HISTORY.write(lines.toString().getBytes());
            lines.setLength(0);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    static void awaitNoLag(String address, int partitions, List<String> groups) throws Exception {
        try (var admin = Admin.create(Map.of("bootstrap.servers", address))) {
            for (String group : groups) {
                while (true) {
                    var asked = admin.listShareGroupOffsets(Map.of(group, new ListShareGroupOffsetsSpec()));
                    var all = asked.partitionsToOffsetInfo(group).get();
                    if (all.values().stream().filter(it -> it != null && it.lag().equals(Optional.of(0L))).count() == partitions) break;
                    System.out.println(group + " " + all);
                    sleep(500);
                }
            }
        }
    }

    static void sleep(long ms) {
        try {
            Thread.sleep(ms);
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
    }
}
