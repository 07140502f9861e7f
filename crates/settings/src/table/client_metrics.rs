//! The settings of subscriptions to clients' metrics (KIP-714), ordered by name.

use super::*;

settings! {
    OfSubscription:
    INTERVAL_MS: i32 = "interval.ms", int_to(100, 3_600_000), "300000", Running, Live;
        "Time between two reports of a client."
    MATCH: List = "match", LIST, "", Running, Live;
        "Which clients report: regular expressions that all have to match, like client_id=app-.*,client_software_name=librdkafka. Empty for all."
    METRICS: List = "metrics", LIST, "", Running, Live;
        "How the names of the wanted metrics begin, like org.apache.kafka.consumer. or * for all. Empty for none."
}
