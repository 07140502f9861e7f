import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Runs the workers of tests/queues/failover.rs, which describes their output. */
public class Workers {
    public static void main(String[] arguments) {
        for (int i = 0; i < 20; i++) {
            new Thread(() -> work(arguments[0])).start();
        }
    }

    static void work(String servers) {
        Map<String, Object> settings = Map.of(
                "bootstrap.servers", servers,
                "group.id", "workers",
                "share.acknowledgement.mode", "explicit",
                "max.poll.records", 10);
        var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("jobs"));
        while (true) {
            var jobs = consumer.poll(Duration.ofMillis(500));
            synchronized (Workers.class) {
                for (var job : jobs) {
                    boolean accepts = !job.value().equals("poison") && Math.random() >= 0.05;
                    long lateMs = System.currentTimeMillis() - job.timestamp();
                    System.out.println("job " + job.offset() + " " + lateMs + " " + (accepts ? 1 : 0));
                    consumer.acknowledge(job, accepts ? AcknowledgeType.ACCEPT : AcknowledgeType.RELEASE);
                }
            }
        }
    }
}
