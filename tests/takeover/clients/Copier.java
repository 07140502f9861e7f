import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;

/** A streams group that copies each record exactly once, and a consumer that checks the copies. */
final class Copier implements Reader {
    static final String COPIES = "copies";
    private static final String GROUP = "streams";

    private final Set<String> copied = ConcurrentHashMap.newKeySet();

    Copier(Cluster cluster) {
        var builder = new StreamsBuilder();
        builder.stream(Writers.EVENTS).repartition().to(COPIES);
        builder.stream(Writers.HISTORY).to(COPIES);
        var streams = new KafkaStreams(builder.build(), new StreamsConfig(cluster.alice(Map.of(
            "application.id", GROUP,
            "group.protocol", "streams",
            "processing.guarantee", "exactly_once_v2",
            "commit.interval.ms", 500,
            "producer.transaction.timeout.ms", 60_000,
            "task.timeout.ms", Cluster.NEVER_MS,
            "state.dir", "streams-state",
            "default.key.serde", Serdes.StringSerde.class,
            "default.value.serde", Serdes.StringSerde.class))));
        streams.setUncaughtExceptionHandler(error -> {
            Checks.fail(error);
            return null;
        });
        streams.start();
        var consumer = cluster.consumer(Map.of());
        Checks.inBackground("the reader of the copies", () -> {
            consumer.assign(List.of(new TopicPartition(COPIES, 0)));
            while (true) {
                for (var record : consumer.poll(Cluster.POLL)) {
                    Checks.check(copied.add(record.value()), "copied twice: " + record);
                }
            }
        });
    }

    @Override
    public String group() {
        return GROUP;
    }

    @Override
    public boolean hasFinished(List<String> values) {
        return copied.containsAll(values);
    }
}
