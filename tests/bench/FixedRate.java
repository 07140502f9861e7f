import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.StringReader;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.Locale;
import java.util.Properties;
import java.util.Random;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.LongSerializer;

/**
 * Writes keyed records at a fixed rate and reads them at the tail. Times count from when a record
 * was due, so a stall also counts for the records that it keeps from being sent.
 *
 * <p>A line of input begins a period of writing, and is answered with an empty line. The next line
 * ends it. When all its records are acknowledged and read, the answer has their number, the p50,
 * p99 and maximum of the milliseconds to the acknowledgement, and the p99 of those to the consumer.
 * A record that fails or does not arrive ends the program.
 */
public final class FixedRate {
    private static final long SECOND = 1_000_000_000L;
    private static final long READ_WITHIN = 120 * SECOND;

    private final Times acks = new Times();
    private final Times arrivals = new Times();
    private final Semaphore lines = new Semaphore(0);
    private final Random random = new Random(1);
    private final byte[] text = text();
    private final String topic;
    private final int rate;
    private final byte[] value;

    private FixedRate(String topic, int rate, int recordBytes) {
        this.topic = topic;
        this.rate = rate;
        this.value = new byte[recordBytes];
    }

    public static void main(String[] arguments) throws Exception {
        if (arguments.length != 4) {
            throw new IllegalArgumentException("FixedRate TOPIC RECORDS_A_SECOND RECORD_BYTES PROPERTIES");
        }
        System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "error");
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        var settings = new Properties();
        settings.load(new StringReader(arguments[3]));
        var load = new FixedRate(arguments[0], Integer.parseInt(arguments[1]), Integer.parseInt(arguments[2]));
        var producer = new KafkaProducer<>(settings, new LongSerializer(), new ByteArraySerializer());
        producer.partitionsFor(load.topic);
        load.startConsumer(settings);
        new Thread(() -> {
            new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> load.lines.release());
            System.exit(0);
        }).start();
        while (true) {
            load.lines.acquire();
            System.out.println();
            load.report(load.write(producer));
        }
    }

    private void startConsumer(Properties settings) {
        var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        var partitions = consumer.partitionsFor(topic).stream().map(at -> new TopicPartition(topic, at.partition())).toList();
        consumer.assign(partitions);
        consumer.seekToEnd(partitions);
        partitions.forEach(consumer::position);
        new Thread(() -> {
            while (true) {
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> arrivals.add(ByteBuffer.wrap(record.value()).getLong()));
            }
        }).start();
    }

    /** Writes until the next line of input, and returns the number of records. */
    private long write(KafkaProducer<Long, byte[]> producer) {
        long began = System.nanoTime();
        long sent = 0;
        do {
            long due = began + sent++ * SECOND / rate;
            System.arraycopy(text, random.nextInt(text.length - value.length), value, 0, value.length);
            ByteBuffer.wrap(value).putLong(due);
            while (System.nanoTime() < due) {
                LockSupport.parkNanos(due - System.nanoTime());
            }
            producer.send(new ProducerRecord<>(topic, random.nextLong(), value), (written, error) -> {
                if (error != null) {
                    fail(error);
                }
                acks.add(due);
            });
        } while (!lines.tryAcquire());
        producer.flush();
        return sent;
    }

    private void report(long sent) throws InterruptedException {
        long deadline = System.nanoTime() + READ_WITHIN;
        while (arrivals.count() < sent && System.nanoTime() < deadline) {
            Thread.sleep(1);
        }
        float[] acked = acks.takeSorted();
        float[] read = arrivals.takeSorted();
        if (acked.length != sent || read.length != sent) {
            throw new IllegalStateException(sent + " records were sent, " + acked.length + " acknowledged and " + read.length + " read");
        }
        int p99 = (int) (sent * 99 / 100);
        System.out.printf(Locale.ROOT, "%d %f %f %f %f%n", sent, acked[acked.length / 2], acked[p99], acked[acked.length - 1], read[p99]);
    }

    /** Random words of a small vocabulary, so that records can be compressed, but not to nothing. */
    private byte[] text() {
        var words = random.longs(200).mapToObj(number -> Long.toUnsignedString(number, 36)).toList();
        var all = new StringBuilder();
        while (all.length() < 4 << 20) {
            all.append(words.get(random.nextInt(words.size()))).append(' ');
        }
        return all.toString().getBytes(StandardCharsets.US_ASCII);
    }

    private static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    /** For each record, the milliseconds from when it was due until it was added. */
    private static final class Times {
        private float[] milliseconds = new float[1 << 20];
        private int count;

        synchronized void add(long due) {
            if (count == milliseconds.length) {
                milliseconds = Arrays.copyOf(milliseconds, 2 * count);
            }
            milliseconds[count++] = (System.nanoTime() - due) / 1e6f;
        }

        synchronized int count() {
            return count;
        }

        synchronized float[] takeSorted() {
            float[] taken = Arrays.copyOf(milliseconds, count);
            count = 0;
            Arrays.sort(taken);
            return taken;
        }
    }
}
