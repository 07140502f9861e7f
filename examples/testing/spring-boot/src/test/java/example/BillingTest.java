package example;

import org.junit.jupiter.api.Test;

class BillingTest extends KafkaTestBase {
    @Test
    void anOrderIsBilled() {
        template.send("orders", "tea").join();
        awaitBill("tea");
    }
}
