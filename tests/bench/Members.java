import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * A consumer group of many members that changes under load: all members join, one dies, then each is replaced by a new one.
 *
 * <p>Prints a line for each of these: "STABLE_MS PAUSE_MS MOVED". The group is stable when every partition has an owner and, for a while,
 * no partition changes hands. The pause is the longest time that a record waited for its first reader; partitions of the dead member do not
 * count. MOVED are partitions that got another owner although theirs was still there.
 *
 * <p>All members share this JVM, and in real life they do not. So their consumers are made before the time runs, and another group goes
 * first, for which the JVM loads and compiles their code.
 */
public final class Members {
    private static final long BETWEEN_RECORDS_MS = 100;
    private static final int WARM_UP_MEMBERS = 20;
    private static final long QUIET_MS = 5_000;
    private static final long BETWEEN_RESTARTS_MS = 100;
    private static final long PATIENCE_MS = 300_000;

    private final Map<String, Object> common;
    private final String topic;
    private final Partition[] partitions;
    private final List<Member> members = new ArrayList<>();
    private long lastChange;

    /** What is known of a partition. Members' threads change it, so the lock of the group is held. */
    private static final class Partition {
        Member owner;
        Member lastOwner;
        long nextOffset;
        long newestRead;
        long pause;
        boolean moved;
    }

    private Members(String bootstrap, String topic, int partitions, String protocol) {
        this.topic = topic;
        common = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "group.protocol", protocol));
        if (protocol.equals("classic")) {
            common.put("session.timeout.ms", "6000");
        }
        this.partitions = new Partition[partitions];
    }

    public static void main(String[] arguments) throws Exception {
        if (arguments.length != 5) {
            throw new IllegalArgumentException("Members BOOTSTRAP TOPIC PARTITIONS PROTOCOL MEMBERS");
        }
        System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "warn");
        var group = new Members(arguments[0], arguments[1], Integer.parseInt(arguments[2]), arguments[3]);
        int count = Integer.parseInt(arguments[4]);
        var load = new Thread(group::write);
        load.setDaemon(true);
        load.start();
        group.change("warm-up", Math.min(count, WARM_UP_MEMBERS));
        group.change("members", count).forEach(System.out::println);
        System.exit(0);
    }

    /** Takes a new group through all steps, and returns their figures. */
    private List<String> change(String name, int count) throws Exception {
        common.put("group.id", name);
        Arrays.setAll(partitions, index -> new Partition());
        var waiting = new ArrayDeque<>(Stream.generate(Member::new).limit(2L * count - 1).toList());
        System.gc();
        String joined = measure(Set.of(), () -> {
            while (members.size() < count) {
                members.add(waiting.remove().start());
            }
        });
        var dying = members.remove(0);
        String died = measure(partitionsOf(dying), () -> dying.end(false));
        String replaced = measure(Set.of(), () -> {
            for (int i = 0; i < members.size(); i++) {
                members.get(i).end(true);
                members.set(i, waiting.remove().start());
                Thread.sleep(BETWEEN_RESTARTS_MS);
            }
        });
        while (!members.isEmpty()) {
            members.remove(0).end(true);
        }
        return List.of(joined, died, replaced);
    }

    private interface Action {
        void run() throws Exception;
    }

    private void write() {
        var producer = new KafkaProducer<>(Map.of("bootstrap.servers", common.get("bootstrap.servers"), "acks", "1"),
            new ByteArraySerializer(), new ByteArraySerializer());
        try {
            for (long next = System.currentTimeMillis();; next += BETWEEN_RECORDS_MS) {
                for (int i = 0; i < partitions.length; i++) {
                    producer.send(new ProducerRecord<>(topic, i, null, new byte[100]));
                }
                Thread.sleep(Math.max(0, next + BETWEEN_RECORDS_MS - System.currentTimeMillis()));
            }
        } catch (InterruptedException end) {
            producer.close();
        }
    }

    /** Changes the group, waits until it is stable and reads what came last, and returns what that took. */
    private String measure(Set<Integer> uncounted, Action change) throws Exception {
        long began = System.currentTimeMillis();
        synchronized (this) {
            lastChange = began;
            for (var partition : partitions) {
                partition.pause = 0;
                partition.moved = false;
            }
        }
        change.run();
        long changed = System.currentTimeMillis();
        while (!isStable(uncounted, changed)) {
            if (System.currentTimeMillis() > changed + PATIENCE_MS) {
                throw new IllegalStateException("the group is not stable after " + PATIENCE_MS + " ms");
            }
            Thread.sleep(50);
        }
        long pause = 0;
        int moved = 0;
        synchronized (this) {
            for (int i = 0; i < partitions.length; i++) {
                if (!uncounted.contains(i)) {
                    pause = Math.max(pause, partitions[i].pause);
                    moved += partitions[i].moved ? 1 : 0;
                }
            }
            return Math.max(0, lastChange - changed) + " " + pause + " " + moved;
        }
    }

    /** Whether all has been quiet for a while. A dead member's partitions have to find another owner first. */
    private synchronized boolean isStable(Set<Integer> orphaned, long changed) {
        long since = Math.max(lastChange, changed);
        for (int i = 0; i < partitions.length; i++) {
            var partition = partitions[i];
            boolean isOrphan = partition.owner == null || !members.contains(partition.owner);
            if (isOrphan || partition.newestRead < since) {
                return false;
            }
        }
        return System.currentTimeMillis() > since + QUIET_MS;
    }

    private synchronized Set<Integer> partitionsOf(Member member) {
        var of = new HashSet<Integer>();
        for (int i = 0; i < partitions.length; i++) {
            if (partitions[i].owner == member) {
                of.add(i);
            }
        }
        return of;
    }

    private synchronized void read(ConsumerRecord<byte[], byte[]> record) {
        var partition = partitions[record.partition()];
        if (record.offset() >= partition.nextOffset) {
            partition.nextOffset = record.offset() + 1;
            partition.newestRead = record.timestamp();
            partition.pause = Math.max(partition.pause, System.currentTimeMillis() - record.timestamp());
        }
    }

    /** A member with its thread. */
    private final class Member implements ConsumerRebalanceListener {
        private final Thread thread = new Thread(this::run);
        private final KafkaConsumer<byte[], byte[]> consumer = new KafkaConsumer<>(common, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        private volatile boolean ends;
        private volatile boolean leaves;

        Member start() {
            // A failure of the main thread ends the program.
            thread.setDaemon(true);
            thread.start();
            return this;
        }

        /** Ends the member. Unless it leaves, the group has to notice that it is gone. With the new protocol it always leaves. */
        void end(boolean leaves) throws InterruptedException {
            this.leaves = leaves;
            ends = true;
            thread.join();
        }

        private void run() {
            consumer.subscribe(List.of(topic), this);
            while (!ends) {
                consumer.poll(Duration.ofMillis(100)).forEach(Members.this::read);
            }
            var how = leaves ? CloseOptions.GroupMembershipOperation.DEFAULT : CloseOptions.GroupMembershipOperation.REMAIN_IN_GROUP;
            consumer.close(CloseOptions.groupMembershipOperation(how));
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> assigned) {
            synchronized (Members.this) {
                for (var at : assigned) {
                    var partition = partitions[at.partition()];
                    partition.moved |= partition.lastOwner != null && partition.lastOwner != this && members.contains(partition.lastOwner);
                    partition.owner = this;
                    partition.lastOwner = this;
                    lastChange = System.currentTimeMillis();
                }
            }
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> revoked) {
            synchronized (Members.this) {
                for (var at : revoked) {
                    var partition = partitions[at.partition()];
                    partition.owner = partition.owner == this ? null : partition.owner;
                    lastChange = System.currentTimeMillis();
                }
            }
        }
    }
}
