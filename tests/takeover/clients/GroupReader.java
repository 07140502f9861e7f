import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.errors.RetriableException;

/** A consumer with the classic or the consumer protocol, which also names its group. */
final class GroupReader implements Reader {
    private final String protocol;
    private final Set<String> committed = ConcurrentHashMap.newKeySet();

    GroupReader(Cluster cluster, String protocol) {
        this.protocol = protocol;
        var consumer = cluster.consumer(Map.of("group.id", protocol, "group.protocol", protocol));
        Checks.inBackground("group " + protocol, () -> read(consumer));
    }

    private void read(Consumer<String, String> consumer) {
        consumer.subscribe(TOPICS);
        var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
        // The records that were delivered but not committed, with their offsets.
        var open = new HashMap<String, Map.Entry<TopicPartition, Long>>();
        while (true) {
            var records = consumer.poll(Cluster.POLL);
            for (var record : records) {
                Checks.check(!committed.contains(record.value()), protocol + " got again after a commit: " + record);
                var at = new TopicPartition(record.topic(), record.partition());
                open.put(record.value(), Map.entry(at, record.offset()));
            }
            offsets.putAll(records.nextOffsets());
            if (offsets.isEmpty()) {
                continue;
            }
            try {
                consumer.commitSync(offsets);
            } catch (CommitFailedException | RebalanceInProgressException | RetriableException error) {
                Checks.say("group " + protocol + " could not commit: " + error);
                continue;
            }
            open.forEach((value, at) -> {
                if (at.getValue() < offsets.get(at.getKey()).offset()) {
                    committed.add(value);
                }
            });
            open.keySet().removeIf(committed::contains);
            offsets.keySet().removeIf(at -> open.values().stream().noneMatch(left -> left.getKey().equals(at)));
        }
    }

    @Override
    public String group() {
        return protocol;
    }

    @Override
    public boolean hasFinished(List<String> values) {
        return committed.containsAll(values);
    }
}
