package example;

import static org.awaitility.Awaitility.await;

import java.time.Duration;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;
import raftsman.junit.RaftsmanCluster;

/** All subclasses share one application context and one cluster. */
@SpringBootTest(properties = "logging.level.org.apache.kafka=warn")
abstract class KafkaTestBase {
    @RegisterExtension
    static final RaftsmanCluster KAFKA = new RaftsmanCluster().withTopic("orders", 1);

    @Autowired
    KafkaTemplate<String, String> template;

    @Autowired
    Billing billing;

    @DynamicPropertySource
    static void kafkaProperties(DynamicPropertyRegistry properties) {
        properties.add("spring.kafka.bootstrap-servers", KAFKA.start()::bootstrapServers);
    }

    void awaitBill(String order) {
        await().atMost(Duration.ofMinutes(2)).until(() -> billing.hasBilled(order));
    }
}
