import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Misbehaves as applications do. incidents.py has the usage. */
public final class Incidents {
    private Incidents() {}

    public static void main(String[] arguments) throws InterruptedException, ExecutionException {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", arguments[0]);
        String topic = arguments[2];
        for (String pair : List.of(arguments).subList(3, arguments.length)) {
            String[] parts = pair.split("=", 2);
            settings.put(parts[0], parts[1]);
        }
        List<KafkaProducer<byte[], byte[]>> open = new ArrayList<>();
        switch (arguments[1]) {
            case "consume" -> consume(topic, settings, 0);
            case "slow" -> consume(topic, settings, Long.parseLong(settings.getProperty("max.poll.interval.ms")) + 1500);
            case "flood" -> flood(topic, settings);
            case "oversized" -> {
                try (KafkaProducer<byte[], byte[]> producer = producer(settings)) {
                    producer.send(new ProducerRecord<>(topic, new byte[100_000]));
                }
                System.out.println("ready");
                return;
            }
            case "leak" -> {
                while (open.size() < 25) {
                    open.add(producer(settings));
                    open.get(open.size() - 1).send(new ProducerRecord<>(topic, new byte[1])).get();
                }
            }
            case "forget" -> {
                open.add(producer(settings));
                open.get(0).initTransactions();
                open.get(0).beginTransaction();
                open.get(0).send(new ProducerRecord<>(topic, new byte[1])).get();
            }
            default -> throw new IllegalArgumentException(arguments[1]);
        }
        System.out.println("ready");
        Thread.sleep(Long.MAX_VALUE);
    }

    private static KafkaProducer<byte[], byte[]> producer(Properties settings) {
        return new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
    }

    private static void flood(String topic, Properties settings) throws InterruptedException, ExecutionException {
        try (KafkaProducer<byte[], byte[]> producer = producer(settings)) {
            System.out.println("ready");
            while (true) {
                producer.send(new ProducerRecord<>(topic, new byte[100_000])).get();
                Thread.sleep(20);
            }
        }
    }

    private static void consume(String topic, Properties settings, long handlerMs) throws InterruptedException {
        settings.put("auto.offset.reset", "earliest");
        settings.put("max.poll.records", "1");
        ByteArrayDeserializer bytes = new ByteArrayDeserializer();
        try (KafkaConsumer<byte[], byte[]> consumer = new KafkaConsumer<>(settings, bytes, bytes)) {
            consumer.subscribe(List.of(topic), new ConsumerRebalanceListener() {
                @Override
                public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
                    System.out.println("ready");
                }

                @Override
                public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}
            });
            while (true) {
                Thread.sleep(handlerMs * consumer.poll(Duration.ofMillis(100)).count());
            }
        }
    }
}
