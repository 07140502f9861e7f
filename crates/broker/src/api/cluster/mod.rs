pub(super) mod api_versions;
pub(super) mod describe_cluster;
pub(super) mod describe_quorum;
pub(super) mod describe_topic_partitions;
pub(super) mod fresh_leaders;
pub(super) mod leader_hints;
pub(super) mod metadata;
pub(super) mod telemetry;
