//! Sends each broker its requests, one at a time.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use futures::future::join_all;
use raftsman_client::{Client, ClientError};
use raftsman_protocol::messages::verify_replicas::VerifyReplicasRequest;
use tokio::time::{Instant, sleep};

use super::progress::Progress;
use super::replica::{ReplicaCheck, State};

const REPLICAS_PER_REQUEST: usize = 500;
pub const RETRY_BACKOFF: Duration = Duration::from_millis(200);
/// The largest segment size that request timeouts allow for. A response takes at least as long as reading one segment,
/// which in the worst case is the largest segment on a slow disk.
const MAX_SEGMENT_BYTES: i64 = 2 << 30;
const SLOW_DISK_BYTES_PER_SECOND: i64 = 10_000_000;

pub struct Round<'a> {
    pub client: &'a Client,
    pub throttle: Option<i64>,
    /// The longest time without progress.
    pub timeout: Duration,
    pub progress: &'a Progress,
    /// The brokers that did not respond in time, with the cause. They get no further requests.
    pub failed_brokers: RefCell<BTreeMap<i32, String>>,
}

impl Round<'_> {
    pub async fn describe(&self, replicas: Vec<&mut ReplicaCheck>) {
        self.on_all_brokers(replicas, true).await;
    }

    /// Scrubs the replicas, or scans their keys.
    pub async fn read(&self, replicas: Vec<&mut ReplicaCheck>) {
        self.on_all_brokers(replicas, false).await;
    }

    /// Returns when none of the replicas is pending.
    async fn on_all_brokers(&self, replicas: Vec<&mut ReplicaCheck>, describe_only: bool) {
        let mut queues: BTreeMap<i32, VecDeque<&mut ReplicaCheck>> = BTreeMap::new();
        for replica in replicas.into_iter().filter(|replica| replica.is_pending()) {
            match self.failed_brokers.borrow().get(&replica.node_id) {
                Some(cause) => replica.give_up(Some(cause)),
                None => queues.entry(replica.node_id).or_default().push_back(replica),
            }
        }
        join_all(queues.into_iter().map(|(node_id, queue)| self.run(node_id, queue, describe_only))).await;
    }

    async fn run(&self, node_id: i32, mut queue: VecDeque<&mut ReplicaCheck>, describe_only: bool) {
        let mut progressed_at = Instant::now();
        while !queue.is_empty() {
            let failure = match self.step(node_id, &mut queue, describe_only).await {
                Ok(true) => {
                    progressed_at = Instant::now();
                    continue;
                }
                Ok(false) => None,
                Err(error) => Some(error),
            };
            if progressed_at.elapsed() >= self.timeout || failure.as_ref().is_some_and(|error| !error.is_retriable()) {
                let cause = failure.map(|error| error.to_string());
                self.failed_brokers.borrow_mut().extend(cause.clone().map(|cause| (node_id, cause)));
                return queue.into_iter().for_each(|replica| replica.give_up(cause.as_deref()));
            }
            self.progress.show();
            sleep(RETRY_BACKOFF).await;
        }
    }

    /// Returns whether any replica has made progress.
    async fn step(
        &self,
        node_id: i32,
        queue: &mut VecDeque<&mut ReplicaCheck>,
        describe_only: bool,
    ) -> Result<bool, ClientError> {
        let first = || queue.iter().take(REPLICAS_PER_REQUEST);
        let request = VerifyReplicasRequest {
            bytes_per_second: self.throttle.unwrap_or(-1),
            describe_only,
            replicas: first().map(|replica| replica.request()).collect(),
        };
        let largest = first().map(|replica| replica.total.size_bytes).max().unwrap_or(0).min(MAX_SEGMENT_BYTES);
        let slowest = self.throttle.unwrap_or(i64::MAX).min(SLOW_DISK_BYTES_PER_SECOND);
        let timeout = self.timeout + Duration::from_secs(2 + (largest / slowest).unsigned_abs());
        let responses = self.client.verify_replicas(node_id, &request, timeout).await?;
        let responded = Vec::from_iter(queue.drain(..responses.len().min(queue.len())));
        let mut has_progressed = false;
        for (replica, response) in responded.into_iter().zip(responses) {
            let read_bytes = response.read_bytes;
            has_progressed |= replica.add(response, describe_only);
            self.progress.add(read_bytes, replica.state == State::Complete && replica.keys.is_none());
            match replica.state {
                State::Pending(None) => queue.push_front(replica),
                State::Pending(Some(_)) => queue.push_back(replica),
                _ => {}
            }
        }
        if !describe_only {
            self.progress.show();
        }
        Ok(has_progressed)
    }
}
