use std::net::SocketAddr;
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::Duration;

use raftsman_client::Connection;
use raftsman_env::runtime::Runtime;
use raftsman_protocol::messages::produce::ProduceRequest;
use raftsman_records::{BatchBuilder, Compression};
use raftsman_testkit::{Identity, ProcessCluster};
use raftsman_types::WallTime;
use tokio::time::{sleep, timeout};

use super::cluster::INPUT;
use super::progress::Progress;
use crate::connection::connect;
use crate::growth::requests::{PRODUCE, produce};
use crate::meter::monotonic_ms;
use crate::report::Result;
use crate::steady::Ack;

const INTERVAL: Duration = Duration::from_millis(200);
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);

/// Writes the consumers' input until it is dropped. It offers each record to every broker, and so needs no metadata to
/// find a new leader. With an ordinary producer, that producer's pauses would appear as those of the consumers.
pub struct Feeder {
    _runtime: Runtime,
    acks: Receiver<Ack>,
    pub progress: Progress,
}

impl Feeder {
    pub fn start(cluster: &ProcessCluster, partitions: i32) -> Result<Feeder> {
        let runtime = raftsman_env::runtime::multi_thread("feeder", 1).build()?;
        let (sender, acks) = mpsc::channel();
        for partition in 0..partitions {
            for node in &cluster.nodes {
                runtime.spawn(offer(node.client_address, partition, sender.clone()));
            }
        }
        Ok(Feeder { _runtime: runtime, acks, progress: Progress::new(partitions) })
    }

    pub fn read_acks(&mut self) -> Result {
        self.acks.try_iter().try_for_each(|ack| self.progress.record_completion(ack.partition as usize, ack.acked_ms))
    }
}

async fn offer(broker: SocketAddr, partition: i32, acks: Sender<Ack>) {
    let mut batch = BatchBuilder::new(Compression::None);
    batch.append(WallTime::from(std::time::SystemTime::now()).0, None, Some(&[0; 100]), &[]);
    let mut request = produce(INPUT, 1, batch);
    request.topic_data[0].partition_data[0].index = partition;
    let mut connection = None;
    loop {
        let sent_ms = monotonic_ms();
        let is_acked = timeout(ATTEMPT_TIMEOUT, attempt(broker, &mut connection, &request)).await == Ok(Some(0));
        if is_acked && acks.send(Ack { partition, sent_ms, acked_ms: monotonic_ms() }).is_err() {
            return;
        }
        sleep(INTERVAL).await;
    }
}

/// Returns the error code of the response. The connection is kept only if a response arrives.
async fn attempt(broker: SocketAddr, kept: &mut Option<Connection>, request: &ProduceRequest) -> Option<i16> {
    let connection = match kept.take() {
        Some(connection) => connection,
        None => connect(broker, &Identity::default()).await.ok()?,
    };
    let response = connection.request(request, PRODUCE).await.ok()?;
    *kept = Some(connection);
    Some(response.responses[0].partition_responses[0].error_code)
}
