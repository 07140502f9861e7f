import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * One consumer that reads all partitions of a topic, in which nothing happens. For each line of its input it prints the number
 * of consumers, which is 1, and of fetches so far.
 */
public final class Idle {
    public static void main(String[] arguments) throws IOException {
        if (arguments.length != 2) {
            throw new IllegalArgumentException("Idle BOOTSTRAP TOPIC");
        }
        var settings = Map.<String, Object>of("bootstrap.servers", arguments[0], "auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        var partitions = consumer.partitionsFor(arguments[1]).stream().map(at -> new TopicPartition(at.topic(), at.partition())).toList();
        consumer.assign(partitions);
        partitions.forEach(consumer::position);
        consumer.poll(Duration.ofSeconds(1));
        while (true) {
            consumer.poll(Duration.ofMillis(200));
            if (System.in.available() > 0 && System.in.read() == '\n') {
                var fetches = consumer.metrics().values().stream().filter(metric -> metric.metricName().name().equals("fetch-total"));
                System.out.println("1 " + ((Number) fetches.findAny().orElseThrow().metricValue()).longValue());
            }
        }
    }
}
