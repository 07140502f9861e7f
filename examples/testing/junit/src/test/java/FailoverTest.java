import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import raftsman.junit.Node;
import raftsman.junit.RaftsmanCluster;

class FailoverTest {
    @RegisterExtension
    final RaftsmanCluster kafka = new RaftsmanCluster().withNodes(3).withTopic("orders", 6);

    @Test
    @Timeout(120)
    void recordsSurviveTheLossOfALeader() throws Exception {
        Map<String, Object> properties = kafka.clientProperties();
        try (var producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>("orders", 0, "key", "before")).get();

            Node leader = kafka.leader("orders", 0);
            leader.kill();
            producer.send(new ProducerRecord<>("orders", 0, "key", "after")).get();
            assertNotEquals(leader, kafka.leader("orders", 0));
        }

        properties.putAll(Map.of("group.id", "billing", "auto.offset.reset", "earliest"));
        try (var consumer = new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            List<String> values = new ArrayList<>();
            while (values.size() < 2) {
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> values.add(record.value()));
            }
            assertEquals(List.of("before", "after"), values);
        }
    }
}
