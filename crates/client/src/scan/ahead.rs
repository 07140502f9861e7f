//! Starts the reads of the next partitions early, so that a scan does not wait one round trip for each.

use std::collections::VecDeque;

use raftsman_env::runtime::boxed;
use raftsman_env::sync::Mutex;
use raftsman_env::task::spawn;
use raftsman_types::TopicPartition;
use tokio::sync::oneshot;

use super::{Cursor, Read, ScanOptions};
use crate::{Client, ClientError, ReadRecords, ReadRequest};

/// How many partitions are read at the same time.
pub const CONCURRENT_READS: usize = 32;

/// A client for a forward scan of one partition after the other.
pub struct ReadAhead<'a> {
    client: &'a Client,
    /// The first read of each partition that the scan has not reached.
    upcoming: Mutex<VecDeque<Upcoming>>,
}

struct Upcoming {
    at: TopicPartition,
    request: ReadRequest,
    response: Option<oneshot::Receiver<Result<ReadRecords, ClientError>>>,
}

impl<'a> ReadAhead<'a> {
    /// `cursors` are like those that the scan will use, in its order.
    pub fn new(client: &'a Client, cursors: impl Iterator<Item = Cursor>, options: &ScanOptions) -> ReadAhead<'a> {
        let upcoming = cursors.filter(|cursor| !cursor.is_done(options.direction)).map(|cursor| {
            let request = cursor.request(cursor.position, cursor.piece_offsets(options), options);
            Upcoming { at: cursor.at, request: ReadRequest { read_committed: true, ..request }, response: None }
        });
        ReadAhead { client, upcoming: Mutex::new(upcoming.collect()) }
    }

    /// Returns the early response if this is the next partition's first read.
    fn take(&self, at: &TopicPartition, request: ReadRequest) -> Option<Upcoming> {
        let mut upcoming = self.upcoming.lock();
        for next in upcoming.iter_mut().take(CONCURRENT_READS).filter(|next| next.response.is_none()) {
            let (client, at, request) = (self.client.clone(), next.at.clone(), next.request);
            let (respond, response) = oneshot::channel();
            // The scan may have ended meanwhile.
            spawn(boxed(async move { drop(respond.send(client.read_records(&at, request).await)) }));
            next.response = Some(response);
        }
        upcoming.pop_front_if(|next| next.at == *at && next.request.from == request.from && request.read_committed)
    }
}

impl Read for ReadAhead<'_> {
    async fn read(&self, at: &TopicPartition, request: ReadRequest) -> Result<ReadRecords, ClientError> {
        match self.take(at, request).and_then(|early| early.response) {
            Some(response) => response.await.unwrap_or(Err(ClientError::Closed)),
            None => self.client.read_records(at, request).await,
        }
    }
}
