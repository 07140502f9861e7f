import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.ShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A member of a share group that accepts each record. */
final class ShareReader implements Reader {
    static final String GROUP = "share";

    private final Set<String> delivered = ConcurrentHashMap.newKeySet();
    private final Set<String> accepted = ConcurrentHashMap.newKeySet();

    ShareReader(Cluster cluster) {
        var settings = cluster.alice(Map.of("group.id", GROUP));
        var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        Checks.inBackground("group " + GROUP, () -> read(consumer));
    }

    private void read(ShareConsumer<String, String> consumer) {
        consumer.subscribe(TOPICS);
        while (true) {
            var records = consumer.poll(Cluster.POLL);
            for (var record : records) {
                Checks.check(!accepted.contains(record.value()), "an accepted record was delivered again: " + record);
            }
            if (records.isEmpty()) {
                continue;
            }
            consumer.commitSync().forEach((at, error) -> {
                error.ifPresentOrElse(
                    cause -> Checks.say("records of " + at + " may not be accepted: " + cause),
                    () -> records.records(at.topicPartition()).forEach(record -> accepted.add(record.value())));
            });
            records.forEach(record -> delivered.add(record.value()));
        }
    }

    @Override
    public String group() {
        return GROUP;
    }

    /** An acknowledgement whose answer was lost may have counted, so only the newest must be confirmed. */
    @Override
    public boolean hasFinished(List<String> values) {
        return delivered.containsAll(values) && accepted.contains(values.get(values.size() - 1));
    }
}
