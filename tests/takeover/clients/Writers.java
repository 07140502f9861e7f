import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;

/** Idempotent producers, one for each codec, that write all the time, also while no node runs. */
final class Writers {
    /** The topic that all groups read. Its values are unique. */
    static final String EVENTS = "events";
    /** Written only at the start, so that groups never commit its offset again. */
    static final String HISTORY = "history";
    static final String HISTORY_VALUE = "the only record";
    static final String COMPACTED = "compacted";
    static final int PARTITIONS = 3;
    private static final int KEYS = 5;

    private final Cluster cluster;
    private final List<KafkaProducer<String, String>> producers;
    private final Thread thread;
    /** The acknowledged values by offset, for each partition of each topic. */
    private final Map<String, TreeMap<Long, String>> acknowledged = new HashMap<>();
    private final List<String> events = new ArrayList<>(List.of(HISTORY_VALUE));
    private volatile int sent;
    private volatile boolean isStopped;

    Writers(Cluster cluster) throws Exception {
        this.cluster = cluster;
        var codecs = Stream.of("none", "gzip", "snappy", "lz4", "zstd");
        producers = codecs.map(codec -> cluster.producer(Map.of("compression.type", codec))).toList();
        producers.get(0).send(new ProducerRecord<>(HISTORY, HISTORY_VALUE, HISTORY_VALUE)).get();
        thread = Checks.inBackground("writers", this::write);
    }

    private void write() throws InterruptedException {
        for (; !isStopped; sent++) {
            var value = String.valueOf(sent);
            var producer = producers.get(sent % producers.size());
            // Each key has one producer, so its values are in order.
            for (var record : List.of(
                    new ProducerRecord<>(EVENTS, sent % PARTITIONS, value, value),
                    new ProducerRecord<>(COMPACTED, "key-" + sent % KEYS, value))) {
                producer.send(record, (metadata, error) -> note(value, metadata, error));
            }
            Thread.sleep(100);
        }
    }

    private synchronized void note(String value, RecordMetadata metadata, Exception error) {
        if (error != null) {
            Checks.fail(new IllegalStateException("record " + value + " was given up", error));
        }
        var name = metadata.topic() + "-" + metadata.partition();
        var other = acknowledged.computeIfAbsent(name, key -> new TreeMap<>()).put(metadata.offset(), value);
        Checks.check(other == null, other + " and " + value + " were both acknowledged as " + metadata);
        if (metadata.topic().equals(EVENTS)) {
            events.add(value);
        }
    }

    private synchronized List<String> events() {
        return List.copyOf(events);
    }

    /** Waits until each producer has written to each partition again. Returns all events so far. */
    List<String> awaitNewEvents() throws Exception {
        int wanted = sent + 1 + producers.size() * PARTITIONS;
        Checks.await("new records to be sent", () -> sent > wanted);
        Checks.say("waiting for their acknowledgements");
        producers.forEach(KafkaProducer::flush);
        return events();
    }

    void awaitCompaction() throws Exception {
        Checks.await("the first record to be compacted away", () -> {
            var records = cluster.read(COMPACTED, 0);
            return !records.isEmpty() && records.get(0).offset() > 0;
        });
    }

    /** Checks that the logs have exactly the acknowledged records. Returns all events. */
    List<String> stopAndVerify() throws Exception {
        isStopped = true;
        thread.join();
        producers.forEach(KafkaProducer::close);
        Checks.check(events().size() == sent + 1, "of " + sent + " events not all were acknowledged");
        for (int partition = 0; partition < PARTITIONS; partition++) {
            var name = EVENTS + "-" + partition;
            var found = cluster.read(EVENTS, partition).stream().map(r -> Map.entry(r.offset(), r.value()));
            Checks.checkEqual(name, List.copyOf(acknowledged.get(name).entrySet()), found.toList());
        }
        var newest = new TreeMap<String, Integer>();
        for (var record : cluster.read(COMPACTED, 0)) {
            var expected = acknowledged.get(COMPACTED + "-0").get(record.offset());
            Checks.check(record.value().equals(expected), record + " was not acknowledged there");
            newest.put(record.key(), Integer.valueOf(record.value()));
        }
        var last = Stream.iterate(sent - KEYS, n -> n + 1).limit(KEYS).toList();
        Checks.checkEqual("the newest values of the keys", last, newest.values().stream().sorted().toList());
        return events();
    }
}
