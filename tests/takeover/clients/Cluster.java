import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Makes clients. All but the administrator log in as alice, whose rights come from ACLs. */
final class Cluster {
    /** Longer than any test, so that no client gives up while the nodes are stopped. */
    static final int NEVER_MS = 3_600_000;
    static final Duration POLL = Duration.ofMillis(200);

    private final String openServers;
    private final String closedServers;
    private final Set<String> abilities;
    private KafkaConsumer<String, String> logReader;

    Cluster(String openServers, String closedServers, Set<String> abilities) {
        this.openServers = openServers;
        this.closedServers = closedServers;
        this.abilities = abilities;
    }

    /** The words are "scram" (with delegation tokens), "new-groups" and "three-brokers". */
    boolean has(String ability) {
        return abilities.contains(ability);
    }

    Map<String, Object> superUser() {
        return new HashMap<>(Map.of("bootstrap.servers", openServers, "default.api.timeout.ms", NEVER_MS));
    }

    Map<String, Object> login(String user, String password, String options) {
        var module = has("scram") ? "scram.ScramLoginModule" : "plain.PlainLoginModule";
        var jaas = "org.apache.kafka.common.security.%s required username=\"%s\" password=\"%s\" %s;";
        return new HashMap<>(Map.of(
            "bootstrap.servers", closedServers,
            "security.protocol", "SASL_PLAINTEXT",
            "sasl.mechanism", has("scram") ? "SCRAM-SHA-256" : "PLAIN",
            "sasl.jaas.config", jaas.formatted(module, user, password, options)));
    }

    static String password(String user) {
        return "only-" + user + "-knows";
    }

    Map<String, Object> alice(Map<String, ?> more) {
        var settings = login("alice", password("alice"), "");
        settings.putAll(more);
        return settings;
    }

    KafkaProducer<String, String> producer(Map<String, ?> more) {
        var settings = alice(more);
        settings.putAll(Map.of("delivery.timeout.ms", NEVER_MS, "max.block.ms", NEVER_MS));
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    KafkaConsumer<String, String> consumer(Map<String, ?> more) {
        var settings = alice(more);
        settings.putAll(Map.of("auto.offset.reset", "earliest", "enable.auto.commit", false));
        settings.putAll(Map.of("isolation.level", "read_committed", "default.api.timeout.ms", NEVER_MS));
        return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    /** What a read_committed consumer gets from a whole partition. Only for the main thread. */
    List<ConsumerRecord<String, String>> read(String topic, int partition) {
        var at = new TopicPartition(topic, partition);
        var records = new ArrayList<ConsumerRecord<String, String>>();
        if (logReader == null) {
            logReader = consumer(Map.of("fetch.max.wait.ms", 20));
        }
        logReader.assign(List.of(at));
        logReader.seekToBeginning(List.of(at));
        long end = logReader.endOffsets(List.of(at)).get(at);
        while (logReader.position(at) < end) {
            logReader.poll(POLL).forEach(records::add);
        }
        logReader.unsubscribe();
        return records;
    }

    List<String> readValues(String topic, int partition) {
        return read(topic, partition).stream().map(ConsumerRecord::value).toList();
    }
}
