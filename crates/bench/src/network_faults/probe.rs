use std::net::SocketAddr;
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::Duration;

use raftsman_client::Connection;
use raftsman_protocol::messages::produce::ProduceRequest;
use raftsman_records::{BatchBuilder, Compression};
use raftsman_testkit::{Identity, ProcessCluster, WAIT_TIMEOUT};
use raftsman_types::WallTime;
use tokio::runtime::Runtime;
use tokio::time::{sleep, timeout};

use super::PARTITIONS;
use crate::connection::connect;
use crate::growth::requests::{PRODUCE, produce};
use crate::meter::monotonic_ms;
use crate::report::Result;
use crate::steady::{Ack, TOPIC};

const INTERVAL: Duration = Duration::from_millis(50);
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);

/// Offers records for each partition to every broker with `acks=all`, until it is dropped. Its pauses are those of the
/// cluster, because it needs no metadata and no timeout to find a new leader.
pub struct Probe {
    _runtime: Runtime,
    pub acks: Receiver<Ack>,
}

impl Probe {
    /// Returns when every partition has an ack.
    pub fn start(cluster: &ProcessCluster) -> Result<Probe> {
        let runtime = raftsman_net::runtime::multi_thread("probe", 1).build()?;
        let (sender, acks) = mpsc::channel();
        for partition in 0..PARTITIONS {
            for node in &cluster.nodes {
                runtime.spawn(offer(node.client_address, partition, sender.clone()));
            }
            let deadline = std::time::Instant::now() + WAIT_TIMEOUT;
            while acks.recv_timeout(WAIT_TIMEOUT)?.partition != partition {
                if std::time::Instant::now() > deadline {
                    return Err(format!("partition {partition} takes no writes before the fault").into());
                }
            }
        }
        Ok(Probe { _runtime: runtime, acks })
    }
}

async fn offer(broker: SocketAddr, partition: i32, acks: Sender<Ack>) {
    let mut batch = BatchBuilder::new(Compression::None);
    batch.append(WallTime::from(std::time::SystemTime::now()).0, None, Some(&[0; 2000]), &[]);
    let mut request = produce(TOPIC, 1, batch);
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
