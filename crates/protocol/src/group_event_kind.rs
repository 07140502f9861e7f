//! The kinds of events in a DescribeGroupHistory response.

/// The reason with which Java's consumer leaves its group after `max.poll.interval.ms` starts with this text.
pub const POLL_TIMEOUT_REASON: &str = "consumer poll timeout has expired";

macro_rules! kinds {
    ($($(#[$documentation:meta])* $kind:ident = $name:literal,)*) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum GroupEventKind {
            $($(#[$documentation])* $kind,)*
        }

        impl GroupEventKind {
            pub fn name(self) -> &'static str {
                match self {
                    $(GroupEventKind::$kind => $name,)*
                }
            }

            /// Returns `None` for a kind of a later release.
            pub fn from_name(name: &str) -> Option<GroupEventKind> {
                match name {
                    $($name => Some(GroupEventKind::$kind),)*
                    _ => None,
                }
            }
        }
    };
}

kinds! {
    /// `detail` is the client's reason, if it gave one.
    Joined = "joined",
    /// A static member has taken the place of the other client.
    Replaced = "replaced",
    /// A member has started a rebalance. `detail` is its reason.
    Rejoined = "rejoined",
    /// `detail` is the client's reason, and `duration_ms` its `max.poll.interval.ms`.
    Left = "left",
    /// The other client has removed the member. `detail` is its reason.
    Removed = "removed",
    /// In this and the other timeouts, `duration_ms` is the timeout.
    SessionTimeout = "session-timeout",
    JoinTimeout = "join-timeout",
    SyncTimeout = "sync-timeout",
    RevocationTimeout = "revocation-timeout",
    /// In this and the other rejections, `detail` is the name of the error.
    CommitRejected = "commit-rejected",
    JoinRejected = "join-rejected",
    /// The other client holds the client's `group.instance.id`.
    InstanceConflict = "instance-conflict",
    TopicsChanged = "topics-changed",
    TasksChanged = "tasks-changed",
    /// `duration_ms` is the length of the rebalance. The other client is the last member that it waited for.
    Rebalanced = "rebalanced",
}
