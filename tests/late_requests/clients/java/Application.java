import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs the commands that {@code ../../client.rs} describes with Kafka's Java clients: BOOTSTRAP. */
public final class Application {
    private final String name;
    private final KafkaProducer<String, String> producer;
    private final KafkaConsumer<String, String> consumer;

    private Application(String bootstrap, String name) {
        this.name = name;
        producer = new KafkaProducer<>(
                Map.of("bootstrap.servers", bootstrap, "transactional.id", name),
                new StringSerializer(), new StringSerializer());
        consumer = new KafkaConsumer<>(
                Map.of("bootstrap.servers", bootstrap, "group.id", name, "enable.auto.commit", false),
                new StringDeserializer(), new StringDeserializer());
        producer.partitionsFor(name);
        consumer.committed(inputAt("0").keySet());
    }

    private void join() {
        consumer.subscribe(List.of("input"));
        while (consumer.assignment().isEmpty()) {
            consumer.poll(Duration.ofMillis(20));
        }
    }

    private void run(String[] command) throws ExecutionException, InterruptedException {
        switch (command[0]) {
            case "init" -> producer.initTransactions();
            case "join" -> join();
            case "commit-offset" -> consumer.commitSync(inputAt(command[1]));
            case "begin" -> producer.beginTransaction();
            case "send" ->
                    producer.send(new ProducerRecord<>(name, Integer.valueOf(command[1]), null, command[2])).get();
            case "send-offset" -> producer.sendOffsetsToTransaction(inputAt(command[1]), consumer.groupMetadata());
            case "commit" -> producer.commitTransaction();
            case "abort" -> producer.abortTransaction();
            case "close" -> {
                consumer.close();
                producer.close();
            }
            default -> throw new IllegalArgumentException("unknown command " + command[0]);
        }
    }

    private static Map<TopicPartition, OffsetAndMetadata> inputAt(String offset) {
        return Map.of(new TopicPartition("input", 0), new OffsetAndMetadata(Long.parseLong(offset)));
    }

    public static void main(String[] arguments) throws IOException, InterruptedException {
        var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        Application application = null;
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            String[] command = line.split(" ");
            try {
                if (command[0].equals("connect")) {
                    application = new Application(arguments[0], command[1]);
                } else {
                    application.run(command);
                }
                System.out.println("ok");
            } catch (KafkaException | ExecutionException error) {
                System.out.println(error.toString().replace('\n', ' '));
            }
        }
    }
}
