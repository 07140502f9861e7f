//! What is known about client libraries. A library that is not listed is treated as Kafka would treat it.

use std::sync::Arc;

use raftsman_types::truncated;

const MAX_SOFTWARE_BYTES: usize = 100;

/// The requests to a coordinator that a library repeats if their connection closes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Repeats {
    /// None is known to be repeated.
    Nothing,
    /// Those of group members and of transactional producers, but no offset commit from outside the group.
    MembersAndProducers,
    Everything,
}

#[derive(Debug, PartialEq, Eq)]
pub struct Library {
    /// Unless this is `Nothing`, a member or producer also uses only one connection to its coordinator at a time.
    pub repeats: Repeats,
    /// Whether the library keeps metadata and coordinators for long, so that a short delay of a lookup is rare.
    pub tolerates_delays: bool,
    /// Whether the client may be sent to another broker.
    pub may_be_redirected: bool,
    /// Whether the library discards a broker that Metadata omits, even one that it still needs (librdkafka#5511).
    pub discards_omitted_brokers: bool,
    /// Whether the library looks up its leaders and coordinators again when any connection closes.
    pub refreshes_on_close: bool,
    /// Whether a share consumer fetches from one broker at a time.
    pub fetches_in_turn: bool,
    /// Whether a consumer keeps its position in a partition that a rebalance assigns to it again, with any assignor.
    pub keeps_positions: bool,
    /// Whether the library prints a line when it gets a client instance ID.
    pub prints_instance_id: bool,
}

/// KafkaJS, kafka-go and aiokafka name no software, and nor do clients older than Kafka 2.4. KafkaJS repeats no
/// transactional request (`producer/eosManager`). kafka-go repeats nothing, and has a pool of connections (`transport.go`).
pub const UNKNOWN: Library = Library {
    repeats: Repeats::Nothing,
    tolerates_delays: false,
    may_be_redirected: true,
    discards_omitted_brokers: false,
    refreshes_on_close: false,
    fetches_in_turn: false,
    keeps_positions: false,
    prints_instance_id: false,
};

// `tests/late_requests` breaks the connections of each library below, and checks that it repeats its requests.

/// `TransactionManager.TxnRequestHandler.onComplete` enqueues the request again, and `AdminApiDriver.onFailure` retries.
const JAVA: Library = Library { repeats: Repeats::Everything, tolerates_delays: true, ..UNKNOWN };
/// `transaction_manager.go` retries, and `offset_manager.go` keeps an offset dirty until it is stored.
const SARAMA: Library = JAVA;
/// The client retries every request whose error passes `isRetryableBrokerErr`.
const FRANZ_GO: Library = JAVA;
/// `rdkafka_txnmgr.c` and `rdkafka_cgrp.c` retry after `_TRANSPORT`. `rdkafka_admin.c` fails the call.
pub const LIBRDKAFKA: Library = Library {
    repeats: Repeats::MembersAndProducers,
    discards_omitted_brokers: true,
    refreshes_on_close: true,
    fetches_in_turn: true,
    prints_instance_id: true,
    ..JAVA
};
/// `producer/transaction_manager.py` enqueues the request again. The admin client raises the error.
const KAFKA_PYTHON: Library = Library { repeats: Repeats::MembersAndProducers, keeps_positions: true, ..JAVA };
/// `raftsman_client::retry`. The client tries the brokers in turn anyway, and `raftsman health` has to reach each.
pub const RAFTSMAN: Library = Library { may_be_redirected: false, ..JAVA };

impl Library {
    /// For a client that has not named its software, as on a bootstrap connection.
    pub fn of_client_id(client_id: &str) -> &'static Library {
        if client_id.starts_with("raftsman") { &RAFTSMAN } else { &UNKNOWN }
    }

    fn of_software(name: &str, version: &str) -> &'static Library {
        match name {
            "apache-kafka-java" => &JAVA,
            "sarama" => &SARAMA,
            "kgo" => &FRANZ_GO,
            "kafka-python" => &KAFKA_PYTHON,
            _ if name.starts_with("confluent-kafka-") || name.contains("rdkafka") || version.contains("rdkafka") => {
                &LIBRDKAFKA
            }
            _ => Library::of_client_id(name),
        }
    }
}

/// The software that a client has named in ApiVersions.
#[derive(Debug, Clone)]
pub struct Software {
    pub name: Arc<str>,
    pub version: Arc<str>,
    pub library: &'static Library,
}

impl Software {
    pub fn new(name: &str, version: &str) -> Software {
        let library = Library::of_software(name, version);
        let [name, version] = [name, version].map(|text| truncated(text, MAX_SOFTWARE_BYTES).into());
        Software { name, version, library }
    }
}

impl Default for Software {
    fn default() -> Software {
        Software::new("", "")
    }
}
