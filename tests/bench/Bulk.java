import java.io.StringReader;
import java.time.Duration;
import java.util.Locale;
import java.util.Properties;
import java.util.Random;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Writes records as fast as it can, or reads them from the beginning of a topic, and prints the
 * seconds that it took. A record that fails or does not arrive ends the program.
 */
public final class Bulk {
    private static final long READ_WITHIN = Duration.ofMinutes(10).toNanos();

    public static void main(String[] arguments) throws Exception {
        if (arguments.length != 5 || !arguments[0].matches("write|read")) {
            throw new IllegalArgumentException("Bulk write|read TOPIC RECORDS RECORD_BYTES PROPERTIES");
        }
        System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "error");
        var settings = new Properties();
        settings.load(new StringReader(arguments[4]));
        long records = Long.parseLong(arguments[2]);
        long began = System.nanoTime();
        if (arguments[0].equals("write")) {
            write(settings, arguments[1], records, Integer.parseInt(arguments[3]));
        } else {
            read(settings, arguments[1], records);
        }
        System.out.printf(Locale.ROOT, "%f%n", (System.nanoTime() - began) / 1e9);
    }

    private static void write(Properties settings, String topic, long records, int recordBytes) {
        byte[] value = new byte[recordBytes];
        new Random(1).nextBytes(value);
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            for (long sent = 0; sent < records; sent++) {
                producer.send(new ProducerRecord<>(topic, value), (written, error) -> {
                    if (error != null) {
                        error.printStackTrace();
                        Runtime.getRuntime().halt(1);
                    }
                });
            }
        }
    }

    private static void read(Properties settings, String topic, long records) {
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            var partitions = consumer.partitionsFor(topic).stream().map(at -> new TopicPartition(topic, at.partition())).toList();
            consumer.assign(partitions);
            consumer.seekToBeginning(partitions);
            long deadline = System.nanoTime() + READ_WITHIN;
            for (long seen = 0; seen < records; seen += consumer.poll(Duration.ofSeconds(1)).count()) {
                if (System.nanoTime() > deadline) {
                    throw new IllegalStateException("only " + seen + " of " + records + " records came");
                }
            }
        }
    }
}
