//! The logical types of Avro, Kafka Connect and Debezium.

use std::str::FromStr;

use super::time::Temporal::{self, Date, LocalTimestamp, TimeOfDay, Timestamp};
use super::time::Unit::{Micros, Millis, Nanos};
use crate::ordered::Json;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Logical {
    Decimal {
        scale: i32,
        precision: Option<usize>,
    },
    /// Avro's `big-decimal`: bytes that hold the unscaled value and then the scale.
    BigDecimal,
    /// Debezium's record of `scale` and `value`.
    VariableScaleDecimal,
    Time(Temporal),
    Uuid,
}

impl Logical {
    /// By Avro's `logicalType`, or by the name of a Connect schema.
    pub fn named(name: &str, scale: Option<&Json>, precision: Option<&Json>) -> Option<Self> {
        Some(match name {
            "decimal" | "org.apache.kafka.connect.data.Decimal" => {
                Self::Decimal { scale: scale.map_or(Some(0), integer)?, precision: precision.and_then(integer) }
            }
            "big-decimal" => Self::BigDecimal,
            "io.debezium.data.VariableScaleDecimal" => Self::VariableScaleDecimal,
            "uuid" => Self::Uuid,
            "date" | "org.apache.kafka.connect.data.Date" | "io.debezium.time.Date" => Self::Time(Date),
            "time-millis" | "org.apache.kafka.connect.data.Time" | "io.debezium.time.Time" => {
                Self::Time(TimeOfDay(Millis))
            }
            "time-micros" | "io.debezium.time.MicroTime" => Self::Time(TimeOfDay(Micros)),
            "io.debezium.time.NanoTime" => Self::Time(TimeOfDay(Nanos)),
            "timestamp-millis" | "org.apache.kafka.connect.data.Timestamp" => Self::Time(Timestamp(Millis)),
            "timestamp-micros" => Self::Time(Timestamp(Micros)),
            "timestamp-nanos" => Self::Time(Timestamp(Nanos)),
            "local-timestamp-millis" | "io.debezium.time.Timestamp" => Self::Time(LocalTimestamp(Millis)),
            "local-timestamp-micros" | "io.debezium.time.MicroTimestamp" => Self::Time(LocalTimestamp(Micros)),
            "local-timestamp-nanos" | "io.debezium.time.NanoTimestamp" => Self::Time(LocalTimestamp(Nanos)),
            _ => return None,
        })
    }

    pub fn of_connect(name: &str, parameters: Option<&Json>) -> Option<Self> {
        let parameter = |name| parameters?.get(name);
        Self::named(name, parameter("scale"), parameter("connect.decimal.precision")).filter(|_| name.contains('.'))
    }
}

/// Connect's parameters are strings.
pub(super) fn integer<T: FromStr>(value: &Json) -> Option<T> {
    if let Json::Number(text) | Json::String(text) = value { text.parse().ok() } else { None }
}
