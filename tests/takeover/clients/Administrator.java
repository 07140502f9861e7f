import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.ScramCredentialInfo;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.clients.admin.UserScramCredentialDeletion;
import org.apache.kafka.clients.admin.UserScramCredentialUpsertion;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.security.token.delegation.DelegationToken;

/** Fills the cluster's metadata, and changes it before each change of the brokers. */
final class Administrator {
    /** A topic that alice is denied, although she is allowed all topics. */
    static final String SECRET = "secret-plans";
    static final TopicPartition MOVING = new TopicPartition("moving", 0);
    /** A throttled follower gets one record in about ten seconds. */
    private static final int MOVING_RECORDS = 200;
    private static final String MOVING_VALUE = "x".repeat(50_000);
    private static final List<String> RATES =
        List.of("leader.replication.throttled.rate", "follower.replication.throttled.rate");

    final Admin admin;
    final List<Integer> brokers = new ArrayList<>();
    final List<DelegationToken> tokens = new ArrayList<>();
    private final Cluster cluster;
    private int round;

    Administrator(Cluster cluster) {
        this.cluster = cluster;
        admin = Admin.create(cluster.superUser());
    }

    void setUp() throws Exception {
        int count = cluster.has("three-brokers") ? 3 : 1;
        Checks.await(count + " brokers", () -> admin.describeCluster().nodes().get().size() == count);
        admin.describeCluster().nodes().get().stream().map(Node::id).sorted().forEach(brokers::add);
        var acls = new ArrayList<>(List.of(acl("alice", ResourceType.TOPIC, "secret-", AclPermissionType.DENY)));
        for (var type : List.of(ResourceType.TOPIC, ResourceType.GROUP, ResourceType.TRANSACTIONAL_ID)) {
            acls.add(acl("alice", type, "*", AclPermissionType.ALLOW));
        }
        admin.createAcls(acls).all().get();
        addUser("alice", ScramMechanism.SCRAM_SHA_256);
        addUser("bob", ScramMechanism.SCRAM_SHA_256);
        if (cluster.has("new-groups")) {
            set(ConfigResource.Type.GROUP, ShareReader.GROUP, "share.auto.offset.reset", "earliest");
        }
        var compacted = Map.of("cleanup.policy", "compact", "segment.ms", "2000", "min.cleanable.dirty.ratio", "0.01");
        admin.createTopics(List.of(
            topic(Writers.EVENTS, Writers.PARTITIONS).configs(Map.of("retention.ms", "-1")),
            topic(Transactions.TOPIC, Writers.PARTITIONS),
            topic(Writers.COMPACTED, 1).configs(compacted),
            topic(Writers.HISTORY, 1),
            topic(Copier.COPIES, 1),
            topic(SECRET, 1))).all().get();
        awaitAllBrokers();
        if (cluster.has("three-brokers")) {
            fillMovingPartition();
        }
    }

    private void fillMovingPartition() throws Exception {
        var throttled = Map.of(
            "leader.replication.throttled.replicas", "*",
            "follower.replication.throttled.replicas", "*");
        admin.createTopics(List.of(new NewTopic(MOVING.topic(), Map.of(0, replicas())).configs(throttled))).all().get();
        try (var producer = cluster.producer(Map.of())) {
            for (int n = 0; n < MOVING_RECORDS; n++) {
                producer.send(new ProducerRecord<>(MOVING.topic(), n + MOVING_VALUE));
            }
        }
    }

    /** Adds and removes something of each kind, and starts a reassignment that is too slow to end. */
    void change() throws Exception {
        round++;
        var name = "made-" + round;
        addUser(name, ScramMechanism.SCRAM_SHA_256);
        // When Kafka replays the removal of a user, it may lose others that have the same mechanism.
        addUser("removed", ScramMechanism.SCRAM_SHA_512);
        for (var made : List.of(name, "removed")) {
            admin.createAcls(List.of(acl(made, ResourceType.TOPIC, made, AclPermissionType.ALLOW))).all().get();
            setQuota(made, 1e7 * round);
            admin.createTopics(List.of(topic(made, 1).configs(Map.of("retention.bytes", "100000000")))).all().get();
        }
        if (cluster.has("scram")) {
            var removal = new UserScramCredentialDeletion("removed", ScramMechanism.SCRAM_SHA_512);
            admin.alterUserScramCredentials(List.of(removal)).all().get();
            try (var alice = Admin.create(cluster.alice(Map.of()))) {
                tokens.add(alice.createDelegationToken().delegationToken().get());
            }
        }
        var removed = acl("removed", ResourceType.TOPIC, "removed", AclPermissionType.ALLOW);
        admin.deleteAcls(List.of(removed.toFilter())).all().get();
        setQuota("removed", null);
        admin.deleteTopics(List.of("removed")).all().get();
        set(ConfigResource.Type.TOPIC, Writers.EVENTS, "max.message.bytes", "200000" + round);
        set(ConfigResource.Type.BROKER, "", "log.retention.ms", "100000000" + round);
        set(ConfigResource.Type.BROKER, "" + brokers.get(0), "log.flush.interval.messages", "9000000" + round);
        if (cluster.has("three-brokers")) {
            throttle("1000");
            awaitAllBrokers();
            var target = Optional.of(new NewPartitionReassignment(replicas()));
            admin.alterPartitionReassignments(Map.of(MOVING, target)).all().get();
        }
        awaitAllBrokers();
    }

    void completeReassignment() throws Exception {
        if (!cluster.has("three-brokers")) {
            return;
        }
        throttle(null);
        Checks.await("the move to end", () -> admin.listPartitionReassignments().reassignments().get().isEmpty());
        Checks.await("the replicas " + replicas() + ", all in sync", () -> {
            var topics = admin.describeTopics(List.of(MOVING.topic())).allTopicNames().get();
            var partition = topics.get(MOVING.topic()).partitions().get(0);
            var ids = partition.replicas().stream().map(Node::id).toList();
            return ids.equals(replicas()) && partition.isr().size() == 2;
        });
    }

    void verifyMovedRecords() {
        if (cluster.has("three-brokers")) {
            var found = cluster.readValues(MOVING.topic(), 0).stream().map(value -> value.replace(MOVING_VALUE, ""));
            var expected = IntStream.range(0, MOVING_RECORDS).mapToObj(String::valueOf);
            Checks.checkEqual(MOVING.toString(), expected.toList(), found.toList());
        }
    }

    /** Where the moving partition belongs in this round. Each round replaces one of its two brokers. */
    private List<Integer> replicas() {
        return List.of(brokers.get(round % 3), brokers.get((round + 1) % 3));
    }

    /** Waits until every broker has the metadata so far: each serves a partition of a new topic. */
    private void awaitAllBrokers() throws Exception {
        var name = "barrier-" + System.nanoTime();
        var assignment = new HashMap<Integer, List<Integer>>();
        var offsets = new HashMap<TopicPartition, OffsetSpec>();
        for (int partition = 0; partition < brokers.size(); partition++) {
            assignment.put(partition, List.of(brokers.get(partition)));
            offsets.put(new TopicPartition(name, partition), OffsetSpec.latest());
        }
        admin.createTopics(List.of(new NewTopic(name, assignment))).all().get();
        Checks.retry(() -> admin.listOffsets(offsets).all().get());
    }

    private NewTopic topic(String name, int partitions) {
        return new NewTopic(name, partitions, (short) brokers.size());
    }

    private void throttle(String rate) throws Exception {
        for (var broker : brokers) {
            for (var key : RATES) {
                set(ConfigResource.Type.BROKER, broker.toString(), key, rate);
            }
        }
    }

    /** A null value removes the setting. */
    private void set(ConfigResource.Type type, String name, String key, String value) throws Exception {
        var operation = value == null ? AlterConfigOp.OpType.DELETE : AlterConfigOp.OpType.SET;
        var change = new AlterConfigOp(new ConfigEntry(key, value), operation);
        var resource = new ConfigResource(type, name);
        Checks.retry(() -> admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all().get());
    }

    /** A null rate removes the quota. */
    private void setQuota(String user, Double rate) throws Exception {
        var change = List.of(new ClientQuotaAlteration.Op("producer_byte_rate", rate));
        var entity = new ClientQuotaEntity(Map.of("user", user));
        admin.alterClientQuotas(List.of(new ClientQuotaAlteration(entity, change))).all().get();
    }

    /** Without SCRAM, the users are in the nodes' files. */
    private void addUser(String user, ScramMechanism mechanism) throws Exception {
        if (cluster.has("scram")) {
            var info = new ScramCredentialInfo(mechanism, 4096);
            var change = new UserScramCredentialUpsertion(user, info, Cluster.password(user));
            admin.alterUserScramCredentials(List.of(change)).all().get();
        }
    }

    /** A name that ends with "-" is a prefix. */
    private static AclBinding acl(String user, ResourceType type, String name, AclPermissionType permission) {
        var pattern = new ResourcePattern(type, name, name.endsWith("-") ? PatternType.PREFIXED : PatternType.LITERAL);
        return new AclBinding(pattern, new AccessControlEntry("User:" + user, "*", AclOperation.ALL, permission));
    }
}
