//! The broker's CPU time for a Produce to a topic that validates schemas, and to one that does not.

use futures::future::try_join_all;
use raftsman_client::Connection;
use raftsman_protocol::messages::produce::ProduceRequest;
use raftsman_records::{BatchBuilder, Compression, NO_TIMESTAMP};
use raftsman_testkit::{ClusterOptions, Identity, ProcessCluster};

use crate::connection::{block_on, connect, write};
use crate::growth::requests::produce;
use crate::meter::ThreadTimes;
use crate::processes::start_cluster;
use crate::registry::{create_schemas_topic, registration};
use crate::report::{Result, figure, spread};
use crate::setup::create_small_topic;

/// With one request at a time, waking the broker would cost far more than the request.
const IN_FLIGHT: usize = 50;
/// The records of a batch, its codec, and the requests of a round.
const LOADS: [(usize, Compression, usize); 3] =
    [(1, Compression::None, 1_000), (150, Compression::None, 300), (150, Compression::Lz4, 300)];
const IDS: (&str, &str) = ("confluent.value.schema.validation", "true");
const TOPICS: [(&str, &[(&str, &str)]); 3] =
    [("plain", &[]), ("ids", &[IDS]), ("payloads", &[IDS, ("schema.validation.payload", "true")])];
const SCHEMA: &str =
    r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},{"name":"note","type":"string"}]}"#;

pub fn run(count: usize) -> Result {
    let cluster = start_cluster(ClusterOptions::new(1, &[("log.durability", "written")]));
    create_schemas_topic(&cluster);
    for (name, settings) in TOPICS {
        create_small_topic(&cluster, name, settings);
    }
    block_on(async {
        let connection = connect(cluster.nodes[0].client_address, &Identity::default()).await?;
        for subject in ["ids-value", "payloads-value"] {
            write(&connection, &registration(subject, 1, 1, SCHEMA)).await?;
        }
        for (records, codec, requests) in LOADS {
            let to_topics = TOPICS.map(|(name, _)| produce(name, 1, orders(records, codec)));
            let mut rounds = vec![[0.0; TOPICS.len()]; count + 1];
            for (number, round) in rounds.iter_mut().enumerate() {
                // What follows the decoding starts with cold caches, so it does not count. The order
                // after it cancels a drift within the round.
                let (one, other) = (number % 2, 1 - number % 2);
                for (at, weight) in [(other, 0.0), (one, 0.5), (other, 0.5), (other, 0.5), (one, 0.5), (2, 1.0)] {
                    round[at] += weight * micros_per_request(&cluster, &connection, &to_topics[at], requests).await?;
                }
            }
            // The first round loads the registry.
            rounds.remove(0);
            let added = |at: usize| spread(rounds.iter().map(|it| (it[at] / it[0] - 1.0) * 100.0).collect(), "%");
            let what = format!("CPU for a Produce of {records} × 100 bytes, codec {}", codec.name());
            figure(&what, spread(rounds.iter().map(|round| round[0]).collect(), "µs"), "");
            figure("  added by checking ids", added(1), "5 %");
            figure("  added by decoding Avro", added(2), "");
        }
        Ok(())
    })
}

fn orders(records: usize, codec: Compression) -> BatchBuilder {
    let mut batch = BatchBuilder::new(codec);
    for number in 0..records {
        // Schema 1, the id 1, and the length 92 of the note.
        let value = [&[0, 0, 0, 0, 1, 2, 184, 1], format!("{number:92}").as_bytes()].concat();
        batch.append(NO_TIMESTAMP, None, Some(&value), &[]);
    }
    batch
}

async fn micros_per_request(
    cluster: &ProcessCluster,
    connection: &Connection,
    request: &ProduceRequest,
    requests: usize,
) -> Result<f64> {
    let before = ThreadTimes::of_nodes(cluster)?;
    for _ in 0..requests / IN_FLIGHT {
        try_join_all((0..IN_FLIGHT).map(|_| write(connection, request))).await?;
    }
    Ok(ThreadTimes::of_nodes(cluster)?.since(&before).as_secs_f64() * 1e6 / requests as f64)
}
