import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.StringReader;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Reads cases as JSON. In each it writes a record and reads it in a group, and prints "ok" or the exception. */
public final class Matrix {
    public static void main(String[] args) throws Exception {
        for (JsonNode each : new ObjectMapper().readTree(System.in)) {
            Properties settings = new Properties();
            settings.load(new StringReader(each.get("properties").asText()));
            settings.put("bootstrap.servers", each.get("servers").asText());
            // The client reads tokens only from URLs that this property lists.
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", settings.getProperty("sasl.oauthbearer.token.endpoint.url", ""));
            try {
                System.out.println(writeAndRead(settings, each.get("topic").asText(), each.get("name").asText()));
            } catch (ExecutionException | KafkaException e) {
                System.out.println(Stream.<Throwable>iterate(e, Objects::nonNull, Throwable::getCause).toList().toString().replace('\n', ' '));
            }
        }
    }

    private static String writeAndRead(Properties settings, String topic, String name) throws ExecutionException, InterruptedException {
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>(topic, name)).get();
        }
        settings.put("group.id", name);
        settings.put("auto.offset.reset", "earliest");
        settings.put("fetch.max.wait.ms", "10");
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            for (Instant end = Instant.now().plusSeconds(60); Instant.now().isBefore(end);) {
                for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(100))) {
                    if (record.value().equals(name)) {
                        consumer.commitSync();
                        return "ok";
                    }
                }
            }
        }
        return "the record was not read";
    }
}
