// A fixed rate of keyed records from Kafka's Java producers to one Java consumer, all with their default settings.
// It prints the part of the output of `ringlog bench --json --live` that the overview reads.
//
//   java -cp JARS JavaLoad.java ADDRESS TOPIC PRODUCERS RECORDS_PER_SECOND RUN_UP_SECONDS SECONDS

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class JavaLoad {
    static final int VALUE_BYTES = 512;
    static final long SECOND = 1_000_000_000L;

    final Map<String, Object> settings;
    final String topic;
    final int rate, skipped, total;
    final List<KafkaProducer<byte[], byte[]>> producers = new ArrayList<>();
    final AtomicLong errors = new AtomicLong();
    long begun;

    JavaLoad(String[] arguments) {
        settings = Map.of("bootstrap.servers", arguments[0]);
        topic = arguments[1];
        rate = Integer.parseInt(arguments[3]);
        skipped = rate * Integer.parseInt(arguments[4]);
        total = skipped + rate * Integer.parseInt(arguments[5]);
        for (int count = Integer.parseInt(arguments[2]); count > 0; count--) {
            var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
            producer.partitionsFor(topic);
            producers.add(producer);
        }
    }

    public static void main(String[] arguments) throws Exception {
        new JavaLoad(arguments).run();
    }

    void run() throws Exception {
        var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.assign(consumer.partitionsFor(topic).stream().map(it -> new TopicPartition(topic, it.partition())).toList());
        consumer.assignment().forEach(consumer::position);
        begun = System.nanoTime();
        var consumed = new FutureTask<>(() -> consume(consumer));
        var thread = new Thread(consumed);
        thread.setDaemon(true);
        thread.start();
        produce(0, skipped);
        System.err.println("measuring");
        long measuring = System.nanoTime();
        produce(skipped, total);
        long[] latencies = consumed.get(60, TimeUnit.SECONDS);
        double seconds = (double) (System.nanoTime() - measuring) / SECOND;
        System.err.println("measured");
        producers.forEach(KafkaProducer::close);
        consumer.close();
        report(latencies, seconds);
    }

    long dueTime(int number) {
        return begun + number * SECOND / rate;
    }

    void produce(int from, int to) {
        for (int number = from; number < to; number++) {
            while (System.nanoTime() - dueTime(number) < 0) {
                LockSupport.parkNanos(dueTime(number) - System.nanoTime());
            }
            var record = new ProducerRecord<>(topic, ByteBuffer.allocate(4).putInt(number).array(), new byte[VALUE_BYTES]);
            producers.get(number % producers.size()).send(record, (metadata, error) -> errors.addAndGet(error == null ? 0 : 1));
        }
    }

    /** The sorted latencies. They count from the time at which a record was due, so a stall cannot hide. */
    long[] consume(KafkaConsumer<byte[], byte[]> consumer) {
        long[] latencies = new long[total];
        for (int left = total; left > 0; ) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                int number = ByteBuffer.wrap(record.key()).getInt();
                if (latencies[number] != 0) {
                    throw new IllegalStateException("record " + number + " has arrived twice");
                }
                latencies[number] = System.nanoTime() - dueTime(number);
                left--;
            }
        }
        return Arrays.stream(latencies, skipped, total).sorted().toArray();
    }

    void report(long[] latencies, double seconds) {
        int count = latencies.length;
        long bytes = (long) count * VALUE_BYTES;
        System.out.printf(Locale.ROOT, """
            {"flows": {"produce": {"records": %d, "bytes": %d}}}
            {"measured_s": %f, "errors": {"produce": %d}, "totals": {"end-to-end": \
            {"records": %d, "bytes": %d, "mb_per_s": %f, "latency_ms": {"p50": %f, "p99": %f}}}}
            """, total, (long) total * VALUE_BYTES, seconds, errors.get(), count, bytes, bytes / seconds / 1e6,
            latencies[count / 2] / 1e6, latencies[(int) (count * 0.99)] / 1e6);
    }
}
