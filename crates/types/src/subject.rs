/// Determines the schema registry subject of a record's key or value.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum SubjectNameStrategy {
    /// `orders-value`
    #[default]
    TopicName,
    /// `shop.Order`
    RecordName,
    /// `orders-shop.Order`
    TopicRecordName,
}

impl SubjectNameStrategy {
    /// Parses the name of Confluent's class, with or without its package.
    pub fn from_name(name: &str) -> Option<Self> {
        let name = name.trim();
        match name.strip_prefix("io.confluent.kafka.serializers.subject.").unwrap_or(name) {
            "TopicNameStrategy" => Some(Self::TopicName),
            "RecordNameStrategy" => Some(Self::RecordName),
            "TopicRecordNameStrategy" => Some(Self::TopicRecordName),
            _ => None,
        }
    }
}
