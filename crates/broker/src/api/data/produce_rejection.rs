//! Per-partition errors of a produce request, and the validation of its topics.

use std::sync::Once;

use raftsman_metadata::MetadataImage;
use raftsman_replica_manager::AppendError;
use raftsman_types::{ErrorCode, TopicId, is_internal_topic};

use crate::api::Context;
use crate::api::authorize::{Operation, Resource};

/// From this version on topics are named by id (KIP-516).
const TOPIC_IDS_FROM: i16 = 13;

/// Why a partition's records were rejected.
#[derive(Debug)]
pub(super) struct AppendRejection {
    pub code: ErrorCode,
    pub message: Option<String>,
    /// The index and error message of each invalid record in the batch.
    pub records: Vec<(i32, String)>,
    /// The message that is shown to anyone other than the producer. Set if `message` may quote a record.
    pub public_message: Option<String>,
}

impl From<AppendError> for AppendRejection {
    fn from(error: AppendError) -> AppendRejection {
        let code = error.error_code();
        let message = Some(error.to_string());
        let records = if let AppendError::Invalid { records, .. } = error { records } else { Vec::new() };
        let records = records.into_iter().map(|record| (record.index, record.fault.to_string())).collect();
        AppendRejection { code, message, records, public_message: None }
    }
}

impl From<ErrorCode> for AppendRejection {
    fn from(code: ErrorCode) -> AppendRejection {
        AppendRejection { code, message: None, records: Vec::new(), public_message: None }
    }
}

impl AppendRejection {
    /// The reason for the log and for `raftsman clients`.
    pub fn summary(&self) -> &str {
        let of_record = self.records.first().map(|(_, message)| message);
        self.public_message.as_ref().or(of_record).or(self.message.as_ref()).map_or("", String::as_str)
    }

    pub fn because(code: ErrorCode, message: &str) -> AppendRejection {
        AppendRejection { message: Some(message.to_owned()), ..code.into() }
    }
}

/// Resolves a topic of the request and checks that the client may write to it.
pub(super) fn target(
    ctx: &Context,
    image: &MetadataImage,
    name: &str,
    topic_id: TopicId,
    version: i16,
) -> Result<TopicId, ErrorCode> {
    let found = if version >= TOPIC_IDS_FROM {
        Some(image.topic(topic_id).ok_or(ErrorCode::UnknownTopicId)?)
    } else {
        image.topic_by_name(name)
    };
    // Authorization comes first, so that an unauthorized client cannot learn whether the topic exists.
    if !ctx.is_authorized(Operation::Write, Resource::Topic(found.map_or(name, |topic| &topic.name))) {
        return Err(ErrorCode::TopicAuthorizationFailed);
    }
    let topic = found.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if let Some(broker) = crate::schemas::protector(&topic.name, image, &ctx.state.config) {
        static WARNING: Once = Once::new();
        WARNING.call_once(|| {
            tracing::warn!(
                client = %ctx.peer.address,
                "a client may not write to {}, because broker {broker} serves a schema registry from it; to run another \
                 registry, set schema.registry.listener=none",
                topic.name
            );
        });
        return Err(ErrorCode::InvalidTopicException);
    }
    if is_internal_topic(&topic.name) { Err(ErrorCode::InvalidTopicException) } else { Ok(topic.id) }
}
