//! Client metrics subscription settings (KIP-714), ordered by name.

use super::*;

settings! {
    OfSubscription:
    INTERVAL_MS: i32 = "interval.ms", int_to(100, 3_600_000), "300000", Running, Live, Kafka;
        "Interval at which a client pushes its metrics."
    MATCH: List = "match", LIST, "", Running, Live, Kafka;
        "Selects the clients that push metrics: regular expressions that must all match, such as \
         client_id=app-.*,client_software_name=librdkafka. Empty selects all clients."
    METRICS: List = "metrics", LIST, "", Running, Live, Kafka;
        "Name prefixes of the requested client metrics, such as org.apache.kafka.consumer., or * for all. Empty \
         requests none."
}
