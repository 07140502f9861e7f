use std::sync::Arc;

use bytes::Bytes;
use raftsman_metadata::{
    Authorizer, ConfigResource, MetadataDelta, MetadataImage, MetadataRecord, QuotaEntity, QuotaKind,
};
use raftsman_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic, PartitionData};
use raftsman_protocol::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsTopic,
};
use raftsman_protocol::messages::produce::{
    PartitionProduceData, PartitionProduceResponse, ProduceRequest, TopicProduceData,
};
use raftsman_protocol::{Records, Str};
use raftsman_records::{BatchBuilder, Compression, Record, RecordBatch, split_batches};
use raftsman_types::{BrokerEpoch, BrokerId, LeaderEpoch, TopicId, TopicIdPartition, Uuid};

use super::{TestBroker, broker, partition};
use crate::config::BrokerConfig;

/// The only partition of the topic `orders`.
pub const AT: TopicIdPartition = TopicIdPartition { topic_id: TopicId(Uuid([7; 16])), partition: 0 };
const TOPIC: &str = "orders";

/// A single broker that leads the one partition of `orders`, for testing settings through requests.
pub struct SoleBroker {
    pub broker: TestBroker,
    image: MetadataImage,
}

impl SoleBroker {
    /// Creates a broker with these topic settings. Must be called within a runtime.
    pub fn new(settings: &[(&str, &str)]) -> SoleBroker {
        SoleBroker::with_authorizer(settings, Authorizer::NONE)
    }

    /// Creates a broker with this authorizer, and ACLs that allow everything.
    pub fn with_authorizer(settings: &[(&str, &str)], authorizer: Authorizer) -> SoleBroker {
        SoleBroker::with_config(settings, BrokerConfig::new(authorizer))
    }

    pub fn with_config(settings: &[(&str, &str)], config: BrokerConfig) -> SoleBroker {
        let config = BrokerConfig { node_id: BrokerId(1), ..config };
        let broker_1 = broker(1, raftsman_metadata::BrokerState::Unfenced, &["PLAINTEXT"]);
        let mut image = MetadataImage { version: 40, cluster_id: Some("test-cluster".into()), ..Default::default() };
        image.allow_all_but("", &[]);
        image.brokers.insert(BrokerId(1), broker_1);
        let mut alone = (*partition(Some(1), &[1], &[])).clone();
        alone.replicas = vec![BrokerId(1)];
        alone.directories.truncate(1);
        let partitions = [(0, Arc::new(alone))].into_iter().collect();
        let topic = raftsman_metadata::TopicImage { id: AT.topic_id, name: TOPIC.into(), partitions };
        let broker = TestBroker::new(MetadataImage::default(), config);
        let mut sole = SoleBroker { broker, image };
        sole.publish();
        sole.broker.state.replicas.on_registered(BrokerEpoch(1));
        // Add the topic only after the registration. If the topic existed earlier, the broker would expect to find its
        // log on disk.
        sole.image.topic_ids.insert(topic.name.clone(), topic.id);
        sole.image.topics.insert(topic.id, Arc::new(topic));
        sole.set(settings);
        sole
    }

    fn publish(&mut self) {
        self.image.version += 1;
        let (before, after) = (self.broker.state.metadata.load(), Arc::new(self.image.clone()));
        let (delta, state) = (MetadataDelta::between(&before, &after), &self.broker.state);
        state.services.budgets.configure(&state.config, &after);
        state.replicas.publish(&delta, &after);
        state.coordinator.publish(&delta, &after);
        state.transactions.publish(&delta, &after);
        state.share_states.publish(&delta, &after);
        state.metadata.publish(after);
    }

    /// Adds a topic with one partition, which the broker leads.
    pub fn add_topic(&mut self, name: &str, id: TopicId) {
        let partitions = self.image.topic(AT.topic_id).unwrap().partitions.clone();
        let topic = raftsman_metadata::TopicImage { id, name: name.into(), partitions };
        self.image.topic_ids.insert(topic.name.clone(), id);
        self.image.topics.insert(id, Arc::new(topic));
        self.publish();
    }

    /// Adds a partition to `orders`, with the replicas of its first partition.
    pub fn add_partition(&mut self) {
        let mut topic = (**self.image.topic(AT.topic_id).unwrap()).clone();
        let added = Arc::clone(topic.partition(0).unwrap());
        topic.partitions.insert(topic.partitions.len() as i32, added);
        self.image.topics.insert(topic.id, Arc::new(topic));
        self.publish();
    }

    /// Registers the broker with these features.
    pub fn support(&mut self, features: &[(&str, i16, i16)]) {
        let mut registration = (**self.image.broker(BrokerId(1)).unwrap()).clone();
        registration.features = features.iter().map(|(name, low, high)| ((*name).into(), *low, *high)).collect();
        self.image.brokers.insert(BrokerId(1), Arc::new(registration));
        self.publish();
    }

    /// Sets or removes a quota.
    pub fn set_quota(&mut self, entity: &[(&str, Option<&str>)], kind: QuotaKind, value: Option<f64>) {
        let entity = QuotaEntity::from_parts(entity.iter().copied()).unwrap();
        self.image.replay_record(&MetadataRecord::SetQuota { entity, kind, value });
        self.publish();
    }

    /// Makes `orders` a mirror topic of the deleted cluster link `old`. `Mirror::epoch` is set to `state.code()`.
    pub fn set_mirror(&mut self, state: raftsman_metadata::LinkState) {
        let mirror = raftsman_metadata::Mirror {
            link: "old".into(),
            link_id: AT.topic_id.0,
            source_topic_id: TopicId::ZERO,
            state,
            epoch: state.code().into(),
            failures: [].into(),
            complete_at: raftsman_types::WallTime(0),
            accepts_gaps: false,
            may_have_diverged: false,
            promotion: 0,
            offsets: Vec::new(),
            ends: Vec::new(),
        };
        self.image.mirrors.insert(AT.topic_id, Arc::new(mirror));
        self.publish();
    }

    /// Finalizes a level of a feature.
    pub fn finalize(&mut self, feature: &str, level: i16) {
        self.image.features.insert(feature.into(), level);
        self.publish();
    }

    /// Adds a second in-sync replica that never responds, so that nothing is committed any more.
    pub fn add_silent_follower(&mut self) {
        self.add_follower(&[1, 2]);
    }

    /// Adds a second replica and sets the ISR.
    pub fn add_follower(&mut self, isr: &[i32]) {
        let mut follower = broker(2, raftsman_metadata::BrokerState::Unfenced, &["PLAINTEXT"]);
        Arc::make_mut(&mut follower).features.clone_from(&self.image.broker(BrokerId(1)).unwrap().features);
        self.image.brokers.insert(BrokerId(2), follower);
        let mut topic = (**self.image.topic(AT.topic_id).unwrap()).clone();
        let mut both = (*partition(Some(1), isr, &[])).clone();
        both.replicas.truncate(2);
        both.directories.truncate(2);
        both.leader_epoch = both.leader_epoch.next();
        topic.partitions.insert(0, Arc::new(both));
        self.image.topics.insert(topic.id, Arc::new(topic));
        self.publish();
    }

    /// Makes `leader` the leader of `orders` in a new leader epoch. With `None`, the partition has no leader.
    pub fn elect(&mut self, leader: Option<i32>) {
        let mut topic = (**self.image.topic(AT.topic_id).unwrap()).clone();
        let mut led = (**topic.partition(AT.partition).unwrap()).clone();
        (led.leader, led.leader_epoch) = (leader.map(BrokerId), led.leader_epoch.next());
        topic.partitions.insert(AT.partition, Arc::new(led));
        self.image.topics.insert(topic.id, Arc::new(topic));
        self.publish();
    }

    /// Changes the ISR of `orders` within its leader epoch.
    pub fn set_isr(&mut self, isr: &[i32]) {
        let topic = Arc::make_mut(self.image.topics.get_mut(&AT.topic_id).unwrap());
        Arc::make_mut(topic.partitions.get_mut(&AT.partition).unwrap()).isr =
            isr.iter().copied().map(BrokerId).collect();
        self.publish();
    }

    /// Deletes the topic. Returns the new image, which the replicas have applied but requests do not see yet.
    pub fn delete_topic(&self) -> Arc<MetadataImage> {
        let mut image = self.image.clone();
        image.version += 1;
        image.topic_ids.remove(TOPIC);
        image.topics.remove(&AT.topic_id);
        let after = Arc::new(image);
        self.broker.state.replicas.publish(&MetadataDelta::between(&self.image, &after), &after);
        after
    }

    /// Changes settings of the topic, as the controller does once an alteration is committed.
    pub fn set(&mut self, settings: &[(&str, &str)]) {
        self.set_of(ConfigResource::topic(TOPIC), settings);
    }

    /// Changes settings of all brokers.
    pub fn set_cluster(&mut self, settings: &[(&str, &str)]) {
        self.set_of(ConfigResource::cluster(), settings);
    }

    pub fn set_of(&mut self, resource: ConfigResource, settings: &[(&str, &str)]) {
        let mut all = self.image.configs.get(&resource).map(|held| (**held).clone()).unwrap_or_default();
        all.extend(settings.iter().map(|(key, value)| ((*key).into(), (*value).into())));
        self.image.configs.insert(resource, Arc::new(all));
        self.publish();
    }

    /// Produces with acks=1.
    pub async fn produce(&self, records: impl Into<Bytes>, version: i16) -> PartitionProduceResponse {
        let data = PartitionProduceData { index: 0, records: Some(Records::from(records.into())) };
        let topic = TopicProduceData { name: Str::from(TOPIC), topic_id: AT.topic_id.0, partition_data: vec![data] };
        let request = ProduceRequest { acks: 1, timeout_ms: 60_000, topic_data: vec![topic], ..Default::default() };
        self.broker.ask(&request, version).await.unwrap().responses.remove(0).partition_responses.remove(0)
    }

    /// Fetches without waiting.
    pub async fn fetch(&self, offset: i64, max_bytes: i32, version: i16) -> PartitionData {
        self.fetch_isolated(offset, max_bytes, version, 0).await
    }

    /// Like `fetch`, with an isolation level.
    pub async fn fetch_isolated(
        &self,
        offset: i64,
        max_bytes: i32,
        version: i16,
        isolation_level: i8,
    ) -> PartitionData {
        let wanted =
            FetchPartition { partition: 0, fetch_offset: offset, partition_max_bytes: max_bytes, ..Default::default() };
        let topic = FetchTopic { topic: Str::from(TOPIC), topic_id: AT.topic_id.0, partitions: vec![wanted] };
        let request = FetchRequest { isolation_level, topics: vec![topic], ..Default::default() };
        self.broker.ask(&request, version).await.unwrap().responses.remove(0).partitions.remove(0)
    }

    /// Waits until all appended records are committed, and returns all batches of the log.
    pub async fn batches(&self) -> Vec<RecordBatch> {
        self.committed().await;
        let fetched = self.fetch(0, 1 << 24, 18).await;
        assert_eq!(fetched.error_code, 0);
        split_batches(fetched.records.unwrap().into_contiguous(), false).map(Result::unwrap).collect()
    }

    /// Like `batches`, but returns the records.
    pub async fn records(&self) -> Vec<Record> {
        self.batches().await.iter().flat_map(|batch| batch.records().map(Result::unwrap).collect::<Vec<_>>()).collect()
    }

    /// How many segments the log has on disk.
    pub fn segments(&self) -> usize {
        let files = std::fs::read_dir(self.broker.directory.path().join(format!("{TOPIC}-0"))).unwrap();
        files.filter(|file| file.as_ref().unwrap().path().extension().is_some_and(|e| e == "log")).count()
    }

    /// Waits until the high watermark reaches the log end offset.
    pub async fn committed(&self) {
        let state = || self.broker.state.replicas.partition_state(AT).unwrap();
        while state().high_watermark < state().log_end_offset {
            raftsman_env::task::yield_now().await;
        }
    }

    pub async fn list_offsets(
        &self,
        timestamp: i64,
        max_num_offsets: i32,
        version: i16,
    ) -> ListOffsetsPartitionResponse {
        let wanted = ListOffsetsPartition { partition_index: 0, timestamp, max_num_offsets, ..Default::default() };
        let topic = ListOffsetsTopic { name: Str::from(TOPIC), partitions: vec![wanted] };
        let request = ListOffsetsRequest { replica_id: -1, topics: vec![topic], ..Default::default() };
        self.broker.ask(&request, version).await.unwrap().topics.remove(0).partitions.remove(0)
    }
}

/// Builds a batch with one record per value. Each record has the key `key` and the current time as its timestamp.
pub fn batch(compression: Compression, values: &[&str]) -> Bytes {
    let mut builder = BatchBuilder::new(compression);
    for value in values {
        builder.append(now_ms(), Some(b"key"), Some(value.as_bytes()), &[]);
    }
    builder.build(0, LeaderEpoch::NONE)
}

pub fn now_ms() -> i64 {
    std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap().as_millis() as i64
}
