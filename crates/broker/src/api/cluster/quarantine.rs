//! DescribeQuarantine and ReadQuarantine: list and read the records that this broker has set aside.

use std::path::Path;

use raftsman_env::task::spawn_blocking;
use raftsman_log::PagePosition;
use raftsman_protocol::Str;
use raftsman_protocol::messages::describe_quarantine::{
    DescribeQuarantineRequest, DescribeQuarantineResponse, QuarantinedDirectory,
};
use raftsman_protocol::messages::read_quarantine::{ReadQuarantineRequest, ReadQuarantineResponse};
use raftsman_types::ErrorCode;

use crate::api::authorize::{Operation, Resource, rejectable};
use crate::api::{CloseReason, Context};

rejectable!(DescribeQuarantineRequest, Cluster, DescribeQuarantineResponse {});
rejectable!(ReadQuarantineRequest, Cluster, ReadQuarantineResponse {});

pub async fn describe(
    ctx: &Context,
    request: DescribeQuarantineRequest,
    _version: i16,
) -> Result<DescribeQuarantineResponse, CloseReason> {
    let wanted = request.topic.as_deref();
    if wanted.is_some_and(|topic| !ctx.is_authorized(Operation::Describe, Resource::Topic(topic))) {
        let error_code = ErrorCode::TopicAuthorizationFailed.code();
        return Ok(DescribeQuarantineResponse { error_code, ..Default::default() });
    }
    let mut entries = ctx.state.replicas.describe_quarantine();
    entries.retain(|entry| wanted.is_none_or(|topic| *topic == *entry.topic));
    let hidden =
        entries.extract_if(.., |entry| !ctx.permits(Operation::Describe, Resource::Topic(&entry.topic))).count();
    let entries = entries.iter().map(|entry| QuarantinedDirectory {
        path: entry.path.display().to_string().into(),
        topic: Str::copy_from(&entry.topic),
        topic_id: entry.at.topic_id.0,
        partition: entry.at.partition,
        kind: entry.kind.into(),
        size_bytes: entry.bytes as i64,
        since_ms: entry.since.0,
        expires_ms: entry.expires.0,
    });
    Ok(DescribeQuarantineResponse {
        offline_directories: ctx.state.replicas.unknown_quarantines() as i32,
        hidden_entries: hidden as i32,
        entries: entries.collect(),
        ..Default::default()
    })
}

/// Read on the topic is not enough, because the records may belong to a deleted topic of the same name.
pub async fn read(
    ctx: &Context,
    request: ReadQuarantineRequest,
    _version: i16,
) -> Result<ReadQuarantineResponse, CloseReason> {
    let failure = |code: ErrorCode, error_message: Option<Str>| ReadQuarantineResponse {
        error_code: code.code(),
        error_message,
        ..Default::default()
    };
    if !ctx.is_authorized(Operation::Read, Resource::Topic(&request.topic)) {
        return Ok(failure(ErrorCode::TopicAuthorizationFailed, None));
    }
    let from = PagePosition { segment: request.segment, position: request.position.max(0) as u64 };
    let replicas = ctx.state.replicas.clone();
    let read = move || replicas.read_quarantine(&request.topic, Path::new(&*request.path), from);
    Ok(match spawn_blocking(read).await {
        Ok(Some(Ok(page))) => ReadQuarantineResponse {
            corrupt_bytes: page.corrupt_bytes as i64,
            batches: page.batches.into(),
            next_segment: page.next.map_or(-1, |next| next.segment),
            next_position: page.next.map_or(0, |next| next.position as i64),
            ..Default::default()
        },
        Ok(Some(Err(error))) => failure(ErrorCode::KafkaStorageError, Some(error.to_string().into())),
        Ok(None) => failure(ErrorCode::ResourceNotFound, Some("the directory is not in the quarantine".into())),
        Err(_) => failure(ErrorCode::BrokerNotAvailable, Some("the broker is stopping".into())),
    })
}
