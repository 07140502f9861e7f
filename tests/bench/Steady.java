import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Writes at a steady rate with Kafka's own producer. The arguments and the output are those of steady.py. */
public final class Steady {
    public static void main(String[] arguments) throws Exception {
        var settings = new Properties();
        settings.put("bootstrap.servers", arguments[0]);
        Arrays.stream(arguments).skip(4).map(setting -> setting.split("=", 2)).forEach(pair -> settings.put(pair[0], pair[1]));
        var input = new Thread(() -> new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {}));
        input.start();
        var hasFailed = new AtomicBoolean();
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            for (int sequence = 0; input.isAlive(); sequence++) {
                int partition = sequence % Integer.parseInt(arguments[2]);
                double sentMs = System.nanoTime() / 1e6;
                producer.send(new ProducerRecord<>(arguments[1], partition, null, new byte[10]), (metadata, error) -> {
                    hasFailed.compareAndSet(false, error != null);
                    System.out.println(error == null ? "ack " + partition + " " + sentMs : "fail " + partition + " " + error);
                });
                Thread.sleep(1000 / Integer.parseInt(arguments[3]));
            }
        }
        System.exit(hasFailed.get() ? 1 : 0);
    }
}
