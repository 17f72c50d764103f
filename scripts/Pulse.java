import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** The same as pulse.py, with Kafka's producer. Its defaults are idempotence and acks=all. */
public class Pulse {
    public static void main(String[] words) throws InterruptedException {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", words[0]));
        if (words.length > 4) {
            settings.put("request.timeout.ms", words[4]);
            settings.put("socket.connection.setup.timeout.ms", words[4]);
            settings.put("socket.connection.setup.timeout.max.ms", words[4]);
        }
        var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
        while (true) {
            for (int partition = 0; partition < Integer.parseInt(words[2]); partition++) {
                // On Linux, this is the clock of Python's time.monotonic.
                String record = "pulse " + partition + " " + System.nanoTime() + " ";
                producer.send(new ProducerRecord<>(words[1], partition, null, new byte[100]), (place, error) ->
                    System.out.println(record + System.nanoTime() + " " + (error == null ? "ok" : error.getClass().getSimpleName())));
            }
            Thread.sleep(Long.parseLong(words[3]));
        }
    }
}
