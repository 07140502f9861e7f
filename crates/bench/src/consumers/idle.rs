//! Groups of consumers that wait for records, each with as many members as the topic has
//! partitions.
//!
//! A member sends what Kafka's consumer sends with its default settings: heartbeats on one
//! connection, and on another fetches of its one partition, in a session if it gets one. For each
//! line of input, the program prints how many members are fetching and the number of fetches so
//! far.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use raftsman_client::{Client, ClientError, ClientOptions, Connection, Metadata};
use raftsman_protocol::Str;
use raftsman_protocol::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use raftsman_types::ErrorCode;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::time::sleep;

use super::{Member, find_coordinator, spawn};
use crate::report::Result;

pub const NAME: &str = "idle-consumers";
/// The last version with topic names.
const FETCH_VERSION: i16 = 12;
/// Keeps the brokers' queues of new connections short.
const BETWEEN_MEMBERS: Duration = Duration::from_millis(4);

static FETCHING: AtomicUsize = AtomicUsize::new(0);
static FETCHES: AtomicUsize = AtomicUsize::new(0);

#[tokio::main(worker_threads = 1)]
pub async fn run(bootstrap: String, topic: String, groups: usize) -> Result {
    // Thousands of connections exceed the usual soft limit of open files.
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })?;
    let client = Client::connect(&bootstrap, ClientOptions::default()).await?;
    let metadata = client.topic(&topic).await?;
    let size = metadata.topics[topic.as_str()].partitions.len();
    for number in 0..groups {
        let group = format!("idle-{}-{number}", std::process::id());
        let coordinator = find_coordinator(&client, &group).await?;
        for _ in 0..size {
            let member = Member::connect(&coordinator, &group, &topic).await?;
            spawn(take_part(member, Arc::clone(&metadata), Str::copy_from(&topic)));
            sleep(BETWEEN_MEMBERS).await;
        }
    }
    for _ in std::io::stdin().lines().map_while(Result::ok) {
        println!("{} {}", FETCHING.load(Ordering::Relaxed), FETCHES.load(Ordering::Relaxed));
    }
    Ok(())
}

/// Sends heartbeats, and starts to fetch when the member is down to one partition.
async fn take_part(mut member: Member, metadata: Arc<Metadata>, topic: Str) -> Result<(), ClientError> {
    while member.owned.len() != 1 {
        sleep(member.beat().await?).await;
    }
    spawn(fetch(metadata, topic, *member.owned.first().expect("one partition")));
    loop {
        sleep(member.beat().await?).await;
    }
}

async fn fetch(metadata: Arc<Metadata>, topic: Str, partition: i32) -> Result<(), ClientError> {
    let found = metadata.topics[topic.as_str()].partitions.iter().find(|found| found.index == partition);
    let leader = &metadata.brokers[&found.and_then(|found| found.leader).expect("a leader")];
    let connection = Connection::open(&leader.host, leader.port, &ClientOptions::default()).await?;
    let partitions = vec![FetchPartition { partition, partition_max_bytes: 1 << 20, ..FetchPartition::default() }];
    let topics = vec![FetchTopic { topic, partitions, ..FetchTopic::default() }];
    let first = FetchRequest { max_wait_ms: 500, min_bytes: 1, session_epoch: 0, topics, ..FetchRequest::default() };
    let mut request = first.clone();
    FETCHING.fetch_add(1, Ordering::Relaxed);
    loop {
        let response = connection.request(&request, FETCH_VERSION).await?;
        let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
        if let Some(failed) = partitions.find(|partition| partition.error_code != 0) {
            let code = ErrorCode::from_code(failed.error_code);
            return Err(ClientError::Server { code, message: format!("a fetch: {code:?}") });
        }
        FETCHES.fetch_add(1, Ordering::Relaxed);
        request = match response.session_id {
            0 => first.clone(),
            session_id => {
                FetchRequest { session_id, session_epoch: request.session_epoch + 1, topics: Vec::new(), ..request }
            }
        };
    }
}
