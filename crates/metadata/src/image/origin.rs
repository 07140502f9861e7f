use crate::BrokerRegistration;

/// The Apache Kafka cluster whose data this cluster took over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KafkaOrigin {
    /// Kafka's finalized `metadata.version`.
    pub metadata_version: i16,
    /// Kafka's finalized `kraft.version`.
    pub kraft_version: i16,
    /// The last epoch of Kafka's metadata log.
    pub quorum_epoch: i32,
    /// The version of the first metadata image after the migration from Kafka. It is above every broker epoch that
    /// Kafka assigned.
    pub first_version: u64,
}

impl KafkaOrigin {
    /// Whether the broker's registration was imported from Kafka, meaning that the broker has not registered since the
    /// migration.
    pub fn is_source_of(&self, broker: &BrokerRegistration) -> bool {
        u64::try_from(broker.broker_epoch.0).is_ok_and(|epoch| epoch < self.first_version)
    }
}
