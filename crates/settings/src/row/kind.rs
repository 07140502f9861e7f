use crate::syntax::elements;
use crate::value::Shape;

/// Why a setting is rejected. Where Kafka has the same error, the message is Kafka's.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidConfig {
    #[error("Unknown topic config name: {0}")]
    UnknownTopicConfig(String),
    #[error("Unknown group config name: {0}")]
    UnknownGroupConfig(String),
    #[error("Unknown client metrics configuration: {0}")]
    UnknownClientMetricsConfig(String),
    /// The setting cannot be altered while brokers run.
    #[error("Cannot update these configs dynamically: [{0}]")]
    NotDynamic(String),
    /// Keys and certificates change while brokers run, but only those of a single listener.
    #[error("{0} can only be updated dynamically per listener, as listener.name.NAME.{0}")]
    OnlyPerListener(String),
    #[error("Cannot update these configs at default cluster level, broker id must be specified: [{0}]")]
    OnlyPerBroker(String),
    /// Kafka can alter this setting while brokers run, but this version cannot yet.
    #[error("{0} cannot be updated dynamically in this version: set it in server.properties and restart")]
    NotDynamicYet(String),
    #[error("{0} has no effect in this version yet")]
    NoEffectYet(String),
    #[error("{name} is not supported and is unsafe to ignore: {consequence}")]
    MissingProtection { name: String, consequence: &'static str },
    /// Resolving it would let everybody who may alter settings read the node's files.
    #[error("{0} has a placeholder, but placeholders are not resolved in dynamic settings: use the literal value")]
    Placeholder(String),
    /// All brokers must have the same value.
    #[error("{0} cannot be set for a single broker: alter the cluster-wide default (empty broker name) instead")]
    ClusterWideOnly(String),
    /// Below that level, neither the files nor the default of 2 would take its place.
    #[error("Cluster-level min.insync.replicas cannot be removed until raftsman.metadata.version=7 is finalized.")]
    MinInsyncReplicasNeeded,
    #[error("Invalid value {value} for configuration {name}: {reason}")]
    InvalidValue {
        name: String,
        /// The value, truncated to 200 characters.
        value: String,
        /// Describes what is allowed.
        reason: String,
    },
    /// Two settings of the same resource contradict each other.
    #[error("{0}")]
    Conflict(String),
}

/// The type of a setting's values, with their bounds.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum ConfigKind {
    Boolean,
    /// A 16-bit number. All bounds are inclusive.
    Short {
        min: i64,
        max: i64,
    },
    /// A 32-bit number.
    Int {
        min: i64,
        max: i64,
    },
    /// A 32-bit number from `min` to `max`, or the number `or`.
    IntOr {
        min: i64,
        max: i64,
        or: i64,
    },
    /// A 64-bit number.
    Long {
        min: i64,
        max: i64,
    },
    /// A 64-bit floating-point number.
    Double {
        min: f64,
        max: f64,
    },
    Text,
    /// The name of a Java class.
    Class,
    /// A text that must never be shown.
    Password,
    /// One of these words.
    OneOf(&'static [&'static str]),
    /// One of these words, in upper or lower case.
    OneOfAnyCase(&'static [&'static str]),
    /// Any texts, separated by commas.
    List,
    /// Any of these words, separated by commas.
    ListOf(&'static [&'static str]),
    /// `*` for all, or a list of `partition:broker`, which may be empty.
    ThrottledReplicas,
    /// A list of `host:count`, which may be empty.
    HostLimits,
}

impl ConfigKind {
    /// Kafka's code for the type, in DescribeConfigs.
    pub fn type_code(self) -> i8 {
        match self {
            ConfigKind::Boolean => 1,
            ConfigKind::Text | ConfigKind::HostLimits | ConfigKind::OneOf(_) | ConfigKind::OneOfAnyCase(_) => 2,
            ConfigKind::Int { .. } | ConfigKind::IntOr { .. } => 3,
            ConfigKind::Short { .. } => 4,
            ConfigKind::Long { .. } => 5,
            ConfigKind::Double { .. } => 6,
            ConfigKind::List | ConfigKind::ListOf(_) | ConfigKind::ThrottledReplicas => 7,
            ConfigKind::Class => 8,
            ConfigKind::Password => 9,
        }
    }

    pub(super) const fn shape(self) -> Shape {
        match self {
            ConfigKind::Boolean => Shape::Boolean,
            ConfigKind::Short { .. } => Shape::Short,
            ConfigKind::Int { .. } | ConfigKind::IntOr { .. } => Shape::Int,
            ConfigKind::Long { .. } => Shape::Long,
            ConfigKind::Double { .. } => Shape::Double,
            ConfigKind::List | ConfigKind::ListOf(_) | ConfigKind::ThrottledReplicas | ConfigKind::HostLimits => {
                Shape::List
            }
            ConfigKind::Text
            | ConfigKind::Class
            | ConfigKind::Password
            | ConfigKind::OneOf(_)
            | ConfigKind::OneOfAnyCase(_) => Shape::Text,
        }
    }

    /// Whether IncrementalAlterConfigs can append to the value and subtract from it (KIP-339).
    pub fn is_list(self) -> bool {
        matches!(self, ConfigKind::List | ConfigKind::ListOf(_) | ConfigKind::ThrottledReplicas)
    }

    pub fn allows(self, value: &str) -> bool {
        self.problem("", value.trim()).is_none()
    }

    /// # Errors
    /// The value is not allowed. The message is Kafka's.
    pub fn validate(self, name: &str, value: &str) -> Result<(), InvalidConfig> {
        self.problem(name, value.trim()).map_or(Ok(()), |reason| {
            // Kafka's message shows the parsed list.
            let value = match self {
                ConfigKind::ThrottledReplicas => format!("[{}]", elements(value).collect::<Vec<_>>().join(", ")),
                _ => value.to_owned(),
            };
            let value = value.chars().take(200).collect();
            Err(InvalidConfig::InvalidValue { name: name.to_owned(), value, reason })
        })
    }

    fn problem(self, name: &str, value: &str) -> Option<String> {
        match self {
            ConfigKind::Boolean => (!value.eq_ignore_ascii_case("true") && !value.eq_ignore_ascii_case("false"))
                .then(|| "Expected value to be either true or false".to_owned()),
            ConfigKind::Text | ConfigKind::Class | ConfigKind::Password | ConfigKind::List => None,
            ConfigKind::Short { min, max } => match value.parse::<i16>() {
                Err(_) => Some("Not a number of type SHORT".to_owned()),
                Ok(number) => outside(i64::from(number), min, max),
            },
            ConfigKind::Int { min, max } => match value.parse::<i32>() {
                Err(_) => Some("Not a number of type INT".to_owned()),
                Ok(number) => outside(i64::from(number), min, max),
            },
            ConfigKind::IntOr { min, max, or } => match value.parse::<i32>().map(i64::from) {
                Err(_) => Some("Not a number of type INT".to_owned()),
                Ok(number) if number == or => None,
                Ok(number) => {
                    outside(number, min, max).map(|_| format!("Value must be between {min} and {max} or equal to {or}"))
                }
            },
            ConfigKind::Long { min, max } => match value.parse::<i64>() {
                Err(_) => Some("Not a number of type LONG".to_owned()),
                Ok(number) => outside(number, min, max),
            },
            ConfigKind::Double { min, max } => match value.parse::<f64>() {
                Ok(number) if number.is_finite() => outside(number, min, max),
                _ => Some("Not a number of type DOUBLE".to_owned()),
            },
            ConfigKind::OneOf(words) => {
                (!words.contains(&value)).then(|| format!("String must be one of: {}", words.join(", ")))
            }
            ConfigKind::OneOfAnyCase(words) => (!words.iter().any(|word| word.eq_ignore_ascii_case(value)))
                .then(|| format!("String must be one of (case insensitive): {}", words.join(", "))),
            ConfigKind::ListOf(words) => elements(value)
                .any(|element| !words.contains(&element))
                .then(|| format!("String must be one of: {}", words.join(", "))),
            ConfigKind::ThrottledReplicas => throttled_replicas_problem(name, value),
            ConfigKind::HostLimits => {
                let malformed = elements(value).find(|element| !is_host_limit(element));
                malformed.map(|element| format!("Expected host:count, as in 127.0.0.1:200, not {element}"))
            }
        }
    }
}

fn is_host_limit(element: &str) -> bool {
    let Some((host, count)) = element.rsplit_once(':') else { return false };
    !host.trim().is_empty() && count.trim().parse::<i32>().is_ok_and(|count| count >= 0)
}

fn outside<T: PartialOrd + std::fmt::Display>(number: T, min: T, max: T) -> Option<String> {
    if number < min {
        return Some(format!("Value must be at least {min}"));
    }
    (number > max).then(|| format!("Value must be no more than {max}"))
}

fn throttled_replicas_problem(name: &str, value: &str) -> Option<String> {
    let is_id = |text: &str| text.trim().parse::<i32>().is_ok_and(|id| id >= 0);
    let pair = |element: &str| {
        let (partition, broker) = element.split_once(':')?;
        Some(is_id(partition) && is_id(broker))
    };
    let fine = value == "*" || elements(value).all(|element| pair(element) == Some(true));
    (!fine).then(|| {
        format!("{name} must be the literal '*' or a list of replicas in the following format: [partitionId]:[brokerId],[partitionId]:[brokerId],...")
    })
}
