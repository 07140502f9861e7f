import java.io.StringReader;
import java.nio.charset.StandardCharsets;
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
        if (arguments.length != 5 || !arguments[0].matches("write|json|read")) {
            throw new IllegalArgumentException("Bulk write|json|read TOPIC RECORDS RECORD_BYTES PROPERTIES");
        }
        System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "error");
        var settings = new Properties();
        settings.load(new StringReader(arguments[4]));
        long records = Long.parseLong(arguments[2]);
        long began = System.nanoTime();
        int recordBytes = Integer.parseInt(arguments[3]);
        switch (arguments[0]) {
            case "write" -> write(settings, arguments[1], records, randomValues(recordBytes));
            case "json" -> write(settings, arguments[1], records, jsonValues(recordBytes));
            default -> read(settings, arguments[1], records);
        }
        System.out.printf(Locale.ROOT, "%f%n", (System.nanoTime() - began) / 1e9);
    }

    private static byte[][] randomValues(int recordBytes) {
        byte[] value = new byte[recordBytes];
        new Random(1).nextBytes(value);
        return new byte[][] {value};
    }

    /** Orders with random numbers and a note from a small vocabulary. No batch holds an order twice. */
    private static byte[][] jsonValues(int recordBytes) {
        var random = new Random(1);
        var words = random.ints(50).mapToObj(number -> Integer.toUnsignedString(number, 36)).toList();
        byte[][] values = new byte[10_000][];
        for (int index = 0; index < values.length; index++) {
            var json = new StringBuilder("{\"order_id\":\"").append(Long.toHexString(random.nextLong()))
                .append("\",\"customer_id\":").append(random.nextInt(1_000_000))
                .append(",\"created_at\":").append(1_800_000_000_000L + index)
                .append(",\"total_cents\":").append(random.nextInt(100_000))
                .append(",\"currency\":\"EUR\",\"status\":\"confirmed\",\"note\":\"");
            while (json.length() < recordBytes) {
                json.append(words.get(random.nextInt(words.size()))).append(' ');
            }
            values[index] = (json.substring(0, recordBytes - 2) + "\"}").getBytes(StandardCharsets.US_ASCII);
        }
        return values;
    }

    private static void write(Properties settings, String topic, long records, byte[][] values) {
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            for (long sent = 0; sent < records; sent++) {
                producer.send(new ProducerRecord<>(topic, values[(int) (sent % values.length)]), (written, error) -> {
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
