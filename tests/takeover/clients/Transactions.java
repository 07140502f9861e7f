import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.TransactionState;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/** One producer whose transactions write to every partition of a topic and commit a group's offset. */
final class Transactions {
    static final String TOPIC = "payments";
    private static final String ID = "payer";
    private static final TopicPartition INPUT = new TopicPartition(Writers.EVENTS, 0);

    private final Cluster cluster;
    private final Admin admin;
    private final KafkaProducer<String, String> producer;
    private final ConsumerGroupMetadata group;
    private final List<String> committed = new ArrayList<>();
    private final List<String> open = new ArrayList<>();
    /** The number of the current transaction, which is also the offset that it commits. */
    private long number;
    private long committedOffset;

    Transactions(Cluster cluster, Admin admin) {
        this.cluster = cluster;
        this.admin = admin;
        producer = cluster.producer(Map.of("transactional.id", ID, "transaction.timeout.ms", Cluster.NEVER_MS));
        try (var consumer = cluster.consumer(Map.of("group.id", ID))) {
            group = consumer.groupMetadata();
        }
        producer.initTransactions();
    }

    /** Commits one transaction, aborts the next, and leaves a third open. */
    void leaveOpen() throws Exception {
        begin();
        commit();
        begin();
        producer.abortTransaction();
        begin();
    }

    /** Checks that the open transaction is still open and invisible, adds to it, and commits it. */
    void commitOpen() throws Exception {
        var state = Checks.retry(() -> admin.describeTransactions(List.of(ID)).description(ID).get().state());
        Checks.check(state == TransactionState.ONGOING, "the open transaction is " + state);
        verify();
        send("late");
        commit();
        verify();
    }

    private void begin() throws Exception {
        number++;
        open.clear();
        producer.beginTransaction();
        send("early");
        producer.sendOffsetsToTransaction(Map.of(INPUT, new OffsetAndMetadata(number)), group);
    }

    private void send(String word) throws Exception {
        var value = word + "-" + number;
        for (int partition = 0; partition < Writers.PARTITIONS; partition++) {
            producer.send(new ProducerRecord<>(TOPIC, partition, null, value)).get();
        }
        open.add(value);
    }

    private void commit() {
        producer.commitTransaction();
        committed.addAll(open);
        committedOffset = number;
    }

    /** Checks that exactly what was committed is visible. Markers are written after a commit returns. */
    void verify() throws Exception {
        for (int i = 0; i < Writers.PARTITIONS; i++) {
            int partition = i;
            Checks.await("the committed records", () -> cluster.read(TOPIC, partition).size() >= committed.size());
            Checks.checkEqual(TOPIC + "-" + partition, committed, cluster.readValues(TOPIC, partition));
        }
        Checks.await("the committed offset " + committedOffset, () -> {
            var found = admin.listConsumerGroupOffsets(ID).partitionsToOffsetAndMetadata().get().get(INPUT);
            Checks.check(found == null || found.offset() <= committedOffset, "not committed, but visible: " + found);
            return found != null && found.offset() == committedOffset;
        });
    }
}
