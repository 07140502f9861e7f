import java.time.Duration;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.IntegerSerializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.state.Stores;

/**
 * A Kafka Streams application with much state in memory gets a second instance while records keep coming.
 *
 * <p>Prints how long it took until both had half of the tasks, how many records of state the second one read while their tasks stood
 * still, and the longest time that a record waited.
 */
public final class Scaling implements StateRestoreListener {
    private static final int KEYS = 2_000_000;
    private static final Duration PATIENCE = Duration.ofMinutes(3);

    private final AtomicLong processed = new AtomicLong();
    private final AtomicLong restored = new AtomicLong();
    private final AtomicLong pause = new AtomicLong();
    private final String bootstrap;
    private final String topic;
    private final KafkaProducer<Integer, Integer> producer;
    private int sent;

    private Scaling(String bootstrap, String topic) {
        this.bootstrap = bootstrap;
        this.topic = topic;
        producer = new KafkaProducer<>(Map.of("bootstrap.servers", bootstrap), new IntegerSerializer(), new IntegerSerializer());
    }

    public static void main(String[] arguments) throws InterruptedException {
        if (arguments.length != 2) {
            throw new IllegalArgumentException("Scaling BOOTSTRAP TOPIC");
        }
        new Scaling(arguments[0], arguments[1]).run();
        System.exit(0);
    }

    private void run() throws InterruptedException {
        startInstance();
        while (sent < KEYS) {
            send();
        }
        sendUntil(() -> processed.get() >= sent);
        System.gc();
        pause.set(0);
        long began = System.currentTimeMillis();
        int half = producer.partitionsFor(topic).size() / 2;
        var second = startInstance();
        sendUntil(() -> second.metadataForLocalThreads().stream().anyMatch(thread -> thread.activeTasks().size() == half) && processed.get() >= sent);
        System.out.printf("shared after %d ms, %d records restored while tasks stood still, longest pause %d ms%n",
            System.currentTimeMillis() - began, restored.get(), pause.get());
    }

    private void send() {
        producer.send(new ProducerRecord<>(topic, sent++, (int) System.currentTimeMillis()));
    }

    private void sendUntil(BooleanSupplier isDone) throws InterruptedException {
        long end = System.nanoTime() + PATIENCE.toNanos();
        do {
            if (System.nanoTime() > end) {
                System.out.println("not done after " + PATIENCE);
                System.exit(1);
            }
            send();
            Thread.sleep(20);
        } while (!isDone.getAsBoolean());
    }

    private KafkaStreams startInstance() {
        var settings = new Properties();
        settings.putAll(Map.of("bootstrap.servers", bootstrap, "application.id", "scaling", "group.protocol", "streams",
            "statestore.cache.max.bytes", "0"));
        var builder = new StreamsBuilder();
        builder.stream(topic, Consumed.with(Serdes.Integer(), Serdes.Integer()))
            .peek((key, sentAt) -> {
                pause.accumulateAndGet((int) System.currentTimeMillis() - sentAt, Math::max);
                processed.incrementAndGet();
            })
            .groupByKey()
            .count(Materialized.as(Stores.inMemoryKeyValueStore("counts")));
        var streams = new KafkaStreams(builder.build(), settings);
        streams.setGlobalStateRestoreListener(this);
        streams.start();
        return streams;
    }

    @Override
    public void onRestoreStart(TopicPartition partition, String store, long from, long to) {
    }

    @Override
    public void onBatchRestored(TopicPartition partition, String store, long offset, long count) {
        restored.addAndGet(count);
    }

    @Override
    public void onRestoreEnd(TopicPartition partition, String store, long count) {
    }
}
