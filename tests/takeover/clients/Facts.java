import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListTopicsOptions;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.AuthenticationException;
import org.apache.kafka.common.errors.AuthorizationException;
import org.apache.kafka.common.quota.ClientQuotaFilter;

/** What clients can learn about a cluster and a change of the brokers must keep, as lines of text. */
final class Facts {
    private final Cluster cluster;
    private final Administrator administrator;
    private final Admin admin;
    private final Set<String> lines = new TreeSet<>();

    Facts(Cluster cluster, Administrator administrator) {
        this.cluster = cluster;
        this.administrator = administrator;
        admin = administrator.admin;
    }

    Set<String> collect() throws Exception {
        int brokers = administrator.brokers.size();
        Checks.await(brokers + " brokers", () -> admin.describeCluster().nodes().get().size() == brokers);
        return Checks.retry(() -> {
            lines.clear();
            lines.add("cluster " + admin.describeCluster().clusterId().get());
            var features = admin.describeFeatures().featureMetadata().get().finalizedFeatures();
            features.forEach((name, range) -> lines.add("feature " + name + " " + range.maxVersionLevel()));
            addTopicsAndSettings();
            addGroups();
            addSecurity();
            return lines;
        });
    }

    private void addTopicsAndSettings() throws Exception {
        var names = admin.listTopics(new ListTopicsOptions().listInternal(true)).names().get();
        var resources = new ArrayList<>(List.of(new ConfigResource(ConfigResource.Type.BROKER, "")));
        administrator.brokers.forEach(id -> resources.add(new ConfigResource(ConfigResource.Type.BROKER, "" + id)));
        if (cluster.has("new-groups")) {
            resources.add(new ConfigResource(ConfigResource.Type.GROUP, ShareReader.GROUP));
        }
        for (var topic : admin.describeTopics(names).allTopicNames().get().values()) {
            var replicas = topic.partitions().stream().map(one -> one.replicas().stream().map(Node::id).toList());
            lines.add("topic " + topic.name() + " " + topic.topicId() + " " + replicas.toList());
            resources.add(new ConfigResource(ConfigResource.Type.TOPIC, topic.name()));
        }
        admin.describeConfigs(resources).all().get().forEach((resource, config) -> {
            var owner = resource.name().isEmpty() ? "DEFAULT_BROKER" : resource.type().name();
            for (var entry : config.entries()) {
                if (entry.source().name().equals("DYNAMIC_" + owner + "_CONFIG")) {
                    lines.add("setting " + owner + ":" + resource.name() + " " + entry.name() + "=" + entry.value());
                }
            }
        });
        var moves = admin.listPartitionReassignments().reassignments().get();
        moves.forEach((at, move) -> lines.add("reassignment " + at + " " + move));
    }

    private void addGroups() throws Exception {
        for (var group : admin.listGroups().all().get()) {
            var type = group.type().orElse(GroupType.CLASSIC);
            lines.add("group " + group.groupId() + " " + type);
            if (type != GroupType.SHARE) {
                var offsets = admin.listConsumerGroupOffsets(group.groupId()).partitionsToOffsetAndMetadata().get();
                var history = offsets.get(new TopicPartition(Writers.HISTORY, 0));
                lines.add("offset " + group.groupId() + " " + (history == null ? "none" : history.offset()));
            }
        }
    }

    private void addSecurity() throws Exception {
        admin.describeAcls(AclBindingFilter.ANY).values().get().forEach(acl -> lines.add("acl " + acl));
        var quotas = admin.describeClientQuotas(ClientQuotaFilter.all()).entities().get();
        quotas.forEach((entity, rates) -> lines.add("quota " + entity.entries() + " " + rates));
        addAccess("alice", cluster.alice(Map.of()), Writers.EVENTS);
        addAccess("alice", cluster.alice(Map.of()), Administrator.SECRET);
        addAccess("bob", cluster.login("bob", Cluster.password("bob"), ""), Writers.EVENTS);
        addAccess("wrong-password", cluster.login("alice", "wrong", ""), Writers.EVENTS);
        if (!cluster.has("scram")) {
            return;
        }
        var users = admin.describeUserScramCredentials().all().get();
        users.forEach((user, keys) -> lines.add("user " + user + " " + keys.credentialInfos()));
        try (var alice = Admin.create(cluster.alice(Map.of()))) {
            var tokens = alice.describeDelegationToken().delegationTokens().get();
            tokens.forEach(token -> lines.add("token " + token.tokenInfo()));
        }
        for (var token : administrator.tokens) {
            var login = cluster.login(token.tokenInfo().tokenId(), token.hmacAsBase64String(), "tokenauth=true");
            addAccess("token", login, Writers.EVENTS);
        }
    }

    /** Logs in with a new client and describes a topic. */
    private void addAccess(String who, Map<String, Object> login, String topic) throws Exception {
        var outcome = "allowed";
        try (var client = Admin.create(login)) {
            client.describeTopics(List.of(topic)).allTopicNames().get();
        } catch (ExecutionException error) {
            var cause = error.getCause();
            if (!(cause instanceof AuthenticationException || cause instanceof AuthorizationException)) {
                throw error;
            }
            outcome = cause.getClass().getSimpleName();
        }
        lines.add("access " + who + " " + topic + " " + outcome);
    }
}
