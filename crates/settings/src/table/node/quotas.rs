use crate::table::*;

settings! {
    OfNode:
    QUOTA_WINDOW_NUM: i32 = "quota.window.num", int(1), "11", AtStart, Live, Kafka;
        "Number of sample windows for client quotas."
    QUOTA_WINDOW_SIZE_SECONDS: i32 = "quota.window.size.seconds", int(1), "1", AtStart, Live, Kafka;
        "Length of a sample window for client quotas."
    CONTROLLER_QUOTA_WINDOW_NUM: i32 = "controller.quota.window.num", int(1), "11", AtStart, Live, Kafka;
        "Number of sample windows for controller mutation quotas."
    CONTROLLER_QUOTA_WINDOW_SIZE_SECONDS: i32 = "controller.quota.window.size.seconds",
        int(1), "1", AtStart, Live, Kafka;
        "Length of a sample window for controller mutation quotas."
    CLIENT_QUOTA_CALLBACK_CLASS: String = "client.quota.callback.class", CLASS, none, AtStart, Idle, Kafka;
        "Class that determines client quotas."
    PARTITIONS_MAX_BYTES: i64 = "partitions.max.bytes", long(-1), "-1", Running, Live WhereSet, Raftsman;
        "Budget for the estimated memory of a node's replicas and of the metadata of all topics. When it is full, new \
         partitions are rejected. -1 derives the budget from the memory limit."
    TOPIC_MIN_REPLICATION_FACTOR: i32 = "topic.min.replication.factor",
        int(1), none, ClusterWide, Live WhereSet, Raftsman;
        "Minimum replication factor of new partitions and reassignments. If no dynamic value is set, the highest value \
         in any node's server.properties applies."
    TOPIC_MAX_PARTITIONS: i32 = "topic.max.partitions", int(1), none, ClusterWide, Live WhereSet, Raftsman;
        "Maximum partition count when a topic is created or partitions are added. If no dynamic value is set, the \
         lowest value in any node's server.properties applies."
    CREATE_TOPIC_POLICY_CLASS_NAME: String = "create.topic.policy.class.name", CLASS, none, AtStart, Idle, Kafka;
        "Policy class that validates topic creation."
    ALTER_CONFIG_POLICY_CLASS_NAME: String = "alter.config.policy.class.name", CLASS, none, AtStart, Idle, Kafka;
        "Policy class that validates configuration changes."
}
