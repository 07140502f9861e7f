package example;

import org.junit.jupiter.api.Test;
import raftsman.junit.Node;

class FailoverTest extends KafkaTestBase {
    @Test
    void billingSurvivesTheLossOfALeader() {
        Node leader = KAFKA.leader("orders", 0);
        leader.kill();
        try {
            template.send("orders", "coffee").join();
            awaitBill("coffee");
        } finally {
            // Other test classes use the same cluster.
            leader.start();
        }
    }
}
