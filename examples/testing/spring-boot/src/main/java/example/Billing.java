package example;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.kafka.annotation.KafkaListener;

/** Bills each order in the topic {@code orders}. */
@SpringBootApplication
public class Billing {
    private final Set<String> billed = ConcurrentHashMap.newKeySet();

    public static void main(String[] arguments) {
        SpringApplication.run(Billing.class, arguments);
    }

    @KafkaListener(topics = "orders", groupId = "billing", properties = "auto.offset.reset=earliest")
    public void bill(String order) {
        billed.add(order);
    }

    public boolean hasBilled(String order) {
        return billed.contains(order);
    }
}
