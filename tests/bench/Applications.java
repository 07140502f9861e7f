import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.CreateTopicsOptions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Runs the applications of `cargo xtask bench network-faults` on Kafka's own clients. The arguments and the output are
 * those of applications.py, but there can be several names. Each gets a thread and its own clients.
 */
public record Applications(String bootstrap, List<Integer> partitions, Integer follower, String name) {
    private static final Duration INTERVAL = Duration.ofMillis(200);

    public static void main(String[] arguments) throws Exception {
        var partitions = IntStream.range(0, Integer.parseInt(arguments[1])).boxed().toList();
        for (var name : Arrays.copyOfRange(arguments, 3, arguments.length)) {
            new Thread(new Applications(arguments[0], partitions, Integer.valueOf(arguments[2]), name)::run, name).start();
        }
        System.in.readAllBytes();
        System.exit(0);
    }

    private void run() {
        try {
            repeat(switch (name.split("\\.")[1]) {
                case "producer", "idempotent-producer" -> produce(Map.of());
                case "tuned-producer" -> produce(Map.of("request.timeout.ms", "5000"));
                case "transactions" -> produceTransactions();
                case "exactly-once" -> copyExactlyOnce();
                case "classic-group" -> consume("classic");
                case "consumer-group" -> consume("consumer");
                case "rack-consumer" -> consumeFromFollower();
                case "share-group" -> consumeShared();
                case "admin" -> administer();
                default -> throw new IllegalArgumentException("unknown application " + name);
            });
        } catch (Throwable failure) {
            report("fatal", failure);
        }
    }

    /** Returns the partitions on which it has completed work. */
    private interface Step extends Callable<Collection<Integer>> {}

    private void repeat(Step step) throws Exception {
        while (true) {
            long dueNanos = System.nanoTime() + INTERVAL.toNanos();
            try {
                step.call().forEach(partition -> report("progress", partition));
            } catch (KafkaException | ExecutionException error) {
                report("error", error);
            }
            Thread.sleep(Math.max(0, dueNanos - System.nanoTime()) / 1_000_000);
        }
    }

    private void report(String kind, Object detail) {
        System.out.println(name + " " + System.nanoTime() / 1_000_000 + " " + kind + " " + detail.toString().replace('\n', ' '));
        if (detail instanceof Throwable error) {
            error.printStackTrace();
        }
    }

    private Map<String, Object> settings(Map<String, String> own) {
        var settings = new HashMap<String, Object>(own);
        settings.putAll(Map.of("bootstrap.servers", bootstrap, "client.id", name));
        return settings;
    }

    private KafkaProducer<String, String> createProducer(Map<String, String> own) {
        return new KafkaProducer<>(settings(own), new StringSerializer(), new StringSerializer());
    }

    private static ProducerRecord<String, String> output(int partition) {
        return new ProducerRecord<>("output", partition, null, "x");
    }

    private Step produce(Map<String, String> own) {
        var producer = createProducer(own);
        return () -> {
            for (int partition : partitions) {
                producer.send(output(partition), (metadata, error) -> {
                    if (error == null) {
                        report("progress", partition);
                    } else {
                        report("error", error);
                    }
                });
            }
            return List.of();
        };
    }

    private void retry(Runnable call) {
        while (true) {
            try {
                call.run();
                return;
            } catch (TimeoutException error) {
                report("error", error);
            }
        }
    }

    private KafkaProducer<String, String> createTransactionalProducer() {
        var producer = createProducer(Map.of("transactional.id", name));
        retry(producer::initTransactions);
        return producer;
    }

    /** Returns whether the transaction was committed. */
    private boolean transact(KafkaProducer<String, String> producer, Runnable write) {
        try {
            producer.beginTransaction();
            write.run();
            retry(producer::commitTransaction);
            return true;
        } catch (KafkaException error) {
            report("error", error);
        }
        try {
            retry(producer::abortTransaction);
            return false;
        } catch (KafkaException error) {
            throw new IllegalStateException("the transaction cannot be aborted: " + error, error);
        }
    }

    private Step produceTransactions() {
        var producer = createTransactionalProducer();
        Runnable write = () -> partitions.forEach(partition -> producer.send(output(partition)));
        return () -> transact(producer, write) ? partitions : List.of();
    }

    private KafkaConsumer<String, String> subscribe(Map<String, String> own) {
        var settings = settings(own);
        settings.putAll(Map.of("group.id", name, "enable.auto.commit", "false"));
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("input"));
        return consumer;
    }

    private static List<Integer> partitionsOf(ConsumerRecords<String, String> records) {
        return records.partitions().stream().map(TopicPartition::partition).toList();
    }

    private Step copyExactlyOnce() {
        var producer = createTransactionalProducer();
        var consumer = subscribe(Map.of("isolation.level", "read_committed"));
        return () -> {
            var records = consumer.poll(INTERVAL);
            Runnable write = () -> {
                records.forEach(record -> producer.send(output(record.partition())));
                retry(() -> producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata()));
            };
            if (!records.isEmpty() && transact(producer, write)) {
                return partitionsOf(records);
            }
            records.partitions().forEach(partition -> consumer.seek(partition, records.records(partition).get(0).offset()));
            return List.of();
        };
    }

    private Step consume(String protocol) {
        var consumer = subscribe(Map.of("group.protocol", protocol));
        return () -> {
            var records = consumer.poll(INTERVAL);
            if (!records.isEmpty()) {
                consumer.commitSync();
            }
            return partitionsOf(records);
        };
    }

    /** Reports no progress on a partition until the consumer has moved to the follower. */
    private Step consumeFromFollower() {
        var consumer = subscribe(Map.of("client.rack", follower.toString()));
        var moved = new HashSet<Integer>();
        return () -> {
            consumer.metrics().forEach((key, metric) -> {
                if (key.name().equals("preferred-read-replica") && follower.equals(metric.metricValue())) {
                    moved.add(Integer.valueOf(key.tags().get("partition")));
                }
            });
            return partitionsOf(consumer.poll(INTERVAL)).stream().filter(moved::contains).toList();
        };
    }

    private Step consumeShared() {
        var consumer = new KafkaShareConsumer<>(settings(Map.of("group.id", name)), new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("input"));
        return () -> {
            var acknowledged = new ArrayList<Integer>();
            if (!consumer.poll(INTERVAL).isEmpty()) {
                consumer.commitSync().forEach((partition, result) ->
                        result.ifPresentOrElse(error -> report("error", error), () -> acknowledged.add(partition.partition())));
            }
            return acknowledged;
        };
    }

    private Step administer() {
        var admin = Admin.create(settings(Map.of()));
        var topics = List.of(new NewTopic("validated", 1, (short) 1));
        return () -> {
            admin.createTopics(topics, new CreateTopicsOptions().validateOnly(true)).all().get();
            return partitions;
        };
    }
}
