use raftsman_coordinator::runtime::Machine;
use raftsman_types::ErrorCode;
use tokio::sync::oneshot;

/// The state machine's reply, or an error from the runtime, such as NOT_COORDINATOR or a timeout.
pub(super) type ShardReply<M> = Result<<M as Machine>::Reply, ErrorCode>;

pub(super) enum Response<M: Machine> {
    Ready(ShardReply<M>),
    /// The shard responds later, for example when the request's records are committed.
    Deferred(oneshot::Receiver<ShardReply<M>>),
}
