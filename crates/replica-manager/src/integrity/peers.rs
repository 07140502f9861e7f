//! The client and the server of the `ReadRange` RPC, which fetches batches from another replica for a repair.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raftsman_log::dir::QuarantineKind;
use raftsman_log::{CopiedRange, salvage};
use raftsman_rpc::{id_bytes, id_from_bytes, replica as pb};
use raftsman_types::{BrokerId, Offset, TopicId, TopicIdPartition};
use tonic::Status;

use super::io::{Connection, NOT_RUNNING, PAGE_BYTES};
use crate::FetchError;
use crate::integrity::blocking::blocking;
use crate::replicas::Replicas;

/// The timeout of a `ReadRange` call. It is long because the other broker may have to read a whole segment.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct RangeResponse {
    pub copy: Option<CopiedRange>,
    /// Whether the responding broker's replica is open and has no known corruption.
    pub is_intact: bool,
    /// The log start offset of the responding broker's replica, or 0 if it is unknown.
    pub log_start: Offset,
}

/// A `ReadRange` client for another broker that has a replica of the partition.
pub(super) struct Peer<'a> {
    replicas: &'a Replicas,
    id: BrokerId,
    connection: Connection,
}

impl Peer<'_> {
    pub fn new(replicas: &Replicas, id: BrokerId) -> Peer<'_> {
        Peer { replicas, id, connection: Connection::default() }
    }

    /// Requests the batches within `offsets` from the peer.
    ///
    /// # Errors
    /// The reason why the peer could not be reached or could not tell whether it has these offsets.
    pub async fn read(&mut self, at: TopicIdPartition, offsets: Range<Offset>) -> Result<RangeResponse, String> {
        let reply = self.call(at, offsets, false).await?;
        let copy = CopiedRange { offsets: reply.start_offset..reply.end_offset, batches: reply.records };
        Ok(RangeResponse {
            copy: Some(copy).filter(|copy| !copy.offsets.is_empty()),
            is_intact: reply.is_intact,
            log_start: reply.log_start_offset,
        })
    }

    /// Requests the producer snapshot at `offset`.
    ///
    /// # Errors
    /// The reason why the peer cannot provide it now.
    pub async fn read_producers(&mut self, at: TopicIdPartition, offset: Offset) -> Result<Bytes, String> {
        self.call(at, offset..offset, true).await?.producers.ok_or_else(|| "it cannot provide it yet".to_owned())
    }

    async fn call(
        &mut self,
        at: TopicIdPartition,
        offsets: Range<Offset>,
        wants_producers: bool,
    ) -> Result<pb::ReadRangeReply, String> {
        let request = pb::ReadRangeRequest {
            broker_id: self.id.0,
            topic_id: id_bytes(at.topic_id.0),
            partition: at.partition,
            start_offset: offsets.start,
            end_offset: offsets.end,
            wants_producers,
        };
        let (core, io) = (&self.replicas.core, self.replicas.drivers.repair_io());
        if !core.image().is_active(self.id) {
            return Err(NOT_RUNNING.to_owned());
        }
        let read = io.read_range(core, &mut self.connection, request);
        io.timeout(core, READ_TIMEOUT, read).await.ok_or("it does not respond")?
    }
}

pub(crate) async fn serve_range(
    replicas: &Arc<Replicas>,
    request: pb::ReadRangeRequest,
) -> Result<pb::ReadRangeReply, Status> {
    let shared = Arc::clone(replicas);
    blocking(&*replicas.drivers, move || range_reply(&shared, &request)).await
}

/// Handles a `ReadRange` request. Blocks on disk I/O.
pub(crate) fn range_reply(replicas: &Replicas, request: &pb::ReadRangeRequest) -> Result<pb::ReadRangeReply, Status> {
    if request.broker_id != replicas.core.me().0 {
        return Err(Status::failed_precondition("its address belongs to another node"));
    }
    let id = id_from_bytes("topic_id", &request.topic_id).map_err(|e| Status::invalid_argument(e.to_string()))?;
    let at = TopicIdPartition { topic_id: TopicId(id), partition: request.partition };
    let read = read_range(replicas, at, request.start_offset..request.end_offset);
    let RangeResponse { copy, is_intact, log_start } = read.map_err(Status::unavailable)?;
    let CopiedRange { offsets, batches } = copy.unwrap_or(CopiedRange { offsets: 0..0, batches: Default::default() });
    let source = replicas.partitions.get(at).filter(|_| request.wants_producers);
    Ok(pb::ReadRangeReply {
        producers: source.and_then(|it| it.with_open_log(|log| log.snapshot_for_repair(request.start_offset))?),
        start_offset: offsets.start,
        end_offset: offsets.end,
        records: batches,
        is_intact,
        log_start_offset: log_start,
    })
}

/// Reads batches for a repair from the open replica. If that yields none, salvages valid
/// batches from the replica's files or from quarantined files.
pub(super) fn read_range(
    replicas: &Replicas,
    at: TopicIdPartition,
    wanted: Range<Offset>,
) -> Result<RangeResponse, String> {
    let replica = replicas.partitions.get(at);
    let is_intact = || replica.is_some() && !replicas.core.findings.has_any(at);
    let was_intact = is_intact();
    let log_start = replica.as_ref().map_or(0, |replica| replica.log_end().start);
    let mut places = Vec::new();
    match replica.as_ref().map(|replica| (replica, replica.repair().read_range(wanted.clone(), PAGE_BYTES))) {
        Some((_, Ok(Some(copy)))) => {
            return Ok(RangeResponse { copy: Some(copy), is_intact: is_intact(), log_start });
        }
        Some((_, Ok(None))) => {}
        Some((replica, Err(FetchError::Repairing | FetchError::Corrupt))) => {
            places.push((replica.directory().clone(), replica.path()));
        }
        Some((_, Err(error))) => return Err(error.to_string()),
        None if replicas.directories.offline_count() > 0 => return Err("a log directory is offline".to_owned()),
        None => {}
    }
    let is_intact = was_intact && places.is_empty();
    places.extend(replicas.corrupt.get(at).map(|replica| (replica.directory, replica.path)));
    for directory in replicas.directories.online() {
        let entries = directory.quarantine.entries().into_iter().map(|entry| entry.files);
        let entries = entries.filter(|files| files.at == at && files.kind != QuarantineKind::Skipped);
        places.extend(entries.map(|files| (directory.clone(), directory.files.quarantine_path(&files))));
    }
    for (directory, path) in places {
        let copy = salvage(&**directory.files.file_system(), &path, wanted.clone(), PAGE_BYTES);
        if let Some(copy) = copy.map_err(|error| error.to_string())? {
            return Ok(RangeResponse { copy: Some(copy), is_intact, log_start });
        }
    }
    Ok(RangeResponse { copy: None, is_intact, log_start })
}
