// Measures the time from a send until a member of a share group has the record, for scripts/measure/shares.py.
//
//     ShareLatency ADDRESS TOPIC RECORDS_PER_SECOND SECONDS
//
// The group has the name of the topic. After a warm-up of the same length, it prints the median and the 99th percentile in
// milliseconds. A record's time counts from when it was due, so a producer that has to wait hides nothing.

import java.time.Duration;
import java.util.*;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

public class ShareLatency {
    public static void main(String[] words) throws Exception {
        String address = words[0], topic = words[1];
        int rate = Integer.parseInt(words[2]), count = rate * Integer.parseInt(words[3]);
        long[] due = new long[2 * count], received = new long[2 * count];
        CountDownLatch first = new CountDownLatch(1), all = new CountDownLatch(2 * count);
        Runnable member = () -> {
            Map<String, Object> settings = Map.of("bootstrap.servers", address, "group.id", topic);
            var consumer = new KafkaShareConsumer<>(settings, new IntegerDeserializer(), new ByteArrayDeserializer());
            consumer.subscribe(List.of(topic));
            while (true) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    if (record.key() == null) {
                        first.countDown();
                    } else if (received[record.key()] == 0) {
                        received[record.key()] = System.nanoTime();
                        all.countDown();
                    }
                }
            }
        };
        for (int members = 0; members < 2; members++) new Thread(member).start();
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "linger.ms", 0);
        var producer = new KafkaProducer<>(settings, new IntegerSerializer(), new ByteArraySerializer());
        byte[] value = new byte[100];
        producer.send(new ProducerRecord<>(topic, value));
        first.await();
        long began = System.nanoTime();
        for (int number = 0; number < due.length; number++) {
            due[number] = began + number * 1_000_000_000L / rate;
            while (System.nanoTime() < due[number]) LockSupport.parkNanos(due[number] - System.nanoTime());
            producer.send(new ProducerRecord<>(topic, number, value));
        }
        all.await();
        double[] ms = new double[count];
        Arrays.setAll(ms, at -> (received[count + at] - due[count + at]) / 1e6);
        Arrays.sort(ms);
        System.out.println(ms[count / 2] + " " + ms[count * 99 / 100]);
        System.exit(0);
    }
}
