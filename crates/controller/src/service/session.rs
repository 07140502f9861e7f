use std::pin::Pin;

use futures::{Stream, StreamExt, stream};
use raftsman_env::runtime::boxed;
use raftsman_rpc::{RepeatedPeers, controller as pb};
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::convert;
use super::driver::Input;
use super::reply;
use crate::heartbeat::{SessionEvent, StreamId};

/// The maximum number of heartbeat responses that are queued for a broker.
const MAX_QUEUED_REPLIES: usize = 64;

pub(super) type Replies = Pin<Box<dyn Stream<Item = Result<pb::BrokerHeartbeatReply, Status>> + Send>>;

/// Starts a task that passes a broker's heartbeats to the driver until either side closes the stream. Returns the
/// stream of responses, which ends with the status that `ended` returns.
pub(super) async fn open(
    stream: StreamId,
    heartbeats: Streaming<pb::BrokerHeartbeat>,
    inputs: mpsc::Sender<Input>,
    ended: impl Fn() -> Status + Send + 'static,
) -> Result<Replies, Status> {
    let (replies, responses) = mpsc::channel(MAX_QUEUED_REPLIES);
    let (open, closed) = oneshot::channel();
    inputs.send(Input::StreamOpened { stream, replies, open }).await.map_err(|_| reply::not_active(None))?;
    raftsman_env::task::spawn(boxed(async move {
        tokio::select! {
            () = forward_heartbeats(stream, heartbeats, &inputs) => {}
            // The driver has closed the stream.
            _ = closed => {}
        }
        // Sending fails only during shutdown.
        let _ = inputs.send(Input::Session(SessionEvent::StreamBroken { stream })).await;
    }));
    let responses = ReceiverStream::new(responses).map(Ok);
    let last = stream::once(async move { Err(ended()) });
    Ok(Box::pin(responses.chain(last)))
}

/// Passes heartbeats to the driver until the broker closes the stream or sends a malformed heartbeat.
async fn forward_heartbeats(
    stream: StreamId,
    mut heartbeats: Streaming<pb::BrokerHeartbeat>,
    inputs: &mpsc::Sender<Input>,
) {
    let mut peers = RepeatedPeers::default();
    while let Ok(Some(mut message)) = heartbeats.message().await {
        if let Some(condition) = &mut message.condition {
            peers.restore(condition);
        }
        let heartbeat = match convert::heartbeat(&message) {
            Ok(heartbeat) => heartbeat,
            Err(error) => {
                tracing::warn!(%error, "a broker's heartbeat is malformed; its stream is closed");
                return;
            }
        };
        if inputs.send(Input::Session(SessionEvent::Heartbeat { stream, heartbeat })).await.is_err() {
            return;
        }
    }
}
