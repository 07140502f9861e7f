use raftsman_metadata::MetadataImage;
use raftsman_types::{BrokerEpoch, BrokerId, ErrorCode};

/// Why a request was rejected. The metadata is unchanged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{code}: {message}")]
pub struct RequestError {
    pub code: ErrorCode,
    /// The cause, and what to do about it.
    pub message: String,
}

pub(in crate::decide) fn rejection(code: ErrorCode, message: impl Into<String>) -> RequestError {
    RequestError { code, message: message.into() }
}

/// Identifies one registration of a broker. Messages with an older broker epoch are rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BrokerReference {
    pub broker: BrokerId,
    pub broker_epoch: BrokerEpoch,
}

/// Checks that a message comes from the broker's current registration.
pub(in crate::decide) fn check_sender(image: &MetadataImage, sender: BrokerReference) -> Result<(), RequestError> {
    let BrokerReference { broker, broker_epoch } = sender;
    match image.broker_epoch(broker) {
        None => {
            let message = format!("broker {broker} is not registered: it has to register first");
            Err(RequestError { code: ErrorCode::BrokerIdNotRegistered, message })
        }
        Some(epoch) if epoch != broker_epoch => {
            let message =
                format!("broker {broker} is registered under epoch {epoch}, not {broker_epoch}: register again");
            Err(RequestError { code: ErrorCode::StaleBrokerEpoch, message })
        }
        Some(_) => Ok(()),
    }
}

/// Rejects a client's change of a topic that a cluster link keeps read-only.
pub(in crate::decide) fn check_not_mirrored(image: &MetadataImage, topic: &str) -> Result<(), RequestError> {
    let mirror = image.topic_ids.get(topic).and_then(|id| image.read_only_mirror(*id));
    mirror.map_or(Ok(()), |mirror| Err(rejection(ErrorCode::PolicyViolation, mirror.rejection(topic))))
}
