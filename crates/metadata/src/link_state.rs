//! The states of cluster links and mirror topics, and the transitions between them.

use crate::numbered::numbered;

numbered! {
    /// The state of a mirror topic, or of a whole link. The numbers are stored in the metadata log.
    ///
    /// A topic becomes writable in three steps, so that every leader has stopped copying before the log end offsets are
    /// recorded. Tools show the first two steps under one name: `promoting` or `failing-over`.
    ///
    /// - Promotion: `Promoting` (catch up), `Sealing` (stop, and copy the group offsets), `Promoted`.
    /// - Failover: `FailingOver` (stop), `Aborting` (abort open transactions), `FailedOver`.
    ///
    /// In `Adopting`, the link checks that an existing local topic ends at the offsets at which the source topic was
    /// promoted. In `Recopying`, open transactions are aborted, and then an empty topic replaces the mirror topic.
    ///
    /// A rewind has two steps: `Stopping` (reject writes, and record the log ends) and `Truncating`
    /// (quarantine the records that the source does not have, and lower the group offsets).
    LinkState {
        Following = 1 "following",
        Paused = 2 "paused",
        Promoting = 3 "promoting",
        Sealing = 4 "promoting",
        Promoted = 5 "promoted",
        FailingOver = 6 "failing-over",
        Aborting = 7 "failing-over",
        FailedOver = 8 "failed-over",
        Adopting = 9 "adopting",
        Recopying = 10 "recopying",
        Stopping = 11 "rewinding",
        Truncating = 12 "rewinding",
    }
}

numbered! {
    /// The operation that an AlterLink request performs on a cluster link. Only the link coordinator sends `Sync`.
    LinkAction {
        Create = 1 "create",
        Pause = 2 "pause",
        Resume = 3 "resume",
        Promote = 4 "promote",
        Failover = 5 "failover",
        Recopy = 6 "recopy",
        Delete = 7 "delete",
        Sync = 8 "sync",
        Exclude = 9 "exclude",
        Rewind = 10 "rewind",
        Update = 11 "update",
    }
}

numbered! {
    /// Why a mirror topic has stopped copying from the source cluster. The numbers are stored in the metadata log.
    CopyFailure {
        SourceTruncated = 1 "source-truncated",
        Diverged = 2 "diverged",
        SourceExpired = 3 "source-expired",
        TombstonesMissed = 4 "tombstones-missed",
        SourceRecreated = 5 "source-recreated",
        SourceDeleted = 6 "source-deleted",
    }
}

numbered! {
    /// The kind of a note in a link's status. A note reports something that the link does not copy or is waiting for.
    NoteKind {
        NameTaken = 1 "name-taken",
        Permission = 2 "permission",
        Setting = 3 "setting",
        Unreachable = 4 "unreachable",
        Topic = 5 "topic",
        Group = 6 "group",
        ActiveGroup = 7 "active-group",
        Acl = 8 "acl",
        Quota = 9 "quota",
        Waiting = 10 "waiting",
        Excluded = 11 "excluded",
        ExcludedGroup = 12 "excluded-group",
        MovedGroup = 13 "moved-group",
        GroupAhead = 14 "group-ahead",
        SourceGrew = 15 "source-grew",
        Deleted = 16 "deleted",
        Unchecked = 17 "unchecked",
        Blocked = 18 "blocked",
        FailedOver = 19 "failed-over",
        Replicas = 20 "replicas",
        Credentials = 21 "credentials",
        Rewind = 22 "rewind",
        Start = 23 "start",
        Redelivery = 24 "redelivery",
        RewindingGroup = 25 "rewinding-group",
        LocalGroup = 26 "local-group",
        GroupSettings = 27 "group-settings",
    }
}

impl NoteKind {
    /// Whether a note of this kind names a group ID as its subject.
    pub fn is_about_group(self) -> bool {
        matches!(self, Self::Group | Self::ActiveGroup | Self::ExcludedGroup | Self::MovedGroup | Self::GroupAhead)
            || matches!(self, Self::Redelivery | Self::RewindingGroup | Self::LocalGroup | Self::GroupSettings)
    }

    /// Whether the subject of a note of this kind is a topic name. If the subject is empty, the note is about the whole
    /// cluster link.
    pub fn is_about_topic(self) -> bool {
        !self.is_about_group() && !matches!(self, Self::Unreachable | Self::Acl | Self::Quota)
    }
}

impl LinkState {
    pub fn is_writable(self) -> bool {
        matches!(self, Self::Promoted | Self::FailedOver)
    }

    /// Whether partition leaders copy the source's records in this state. A link in such a state also creates mirror
    /// topics for new source topics.
    pub fn copies(self) -> bool {
        matches!(self, Self::Following | Self::Promoting)
    }

    /// Whether the link copies the source topic's log start offset, settings and group offsets in this state.
    pub fn follows(self) -> bool {
        self.copies() || self == Self::Sealing
    }

    pub fn is_promoting(self) -> bool {
        matches!(self, Self::Promoting | Self::Sealing)
    }

    pub fn is_rewinding(self) -> bool {
        matches!(self, Self::Stopping | Self::Truncating)
    }

    pub fn aborts_transactions(self) -> bool {
        matches!(self, Self::Aborting | Self::Recopying)
    }

    /// The state after a user's action. `None` if this state does not allow the action.
    pub fn after(self, action: LinkAction) -> Option<LinkState> {
        let has_left_source = self.is_writable() || matches!(self, Self::FailingOver | Self::Aborting);
        Some(match (action, self) {
            (LinkAction::Recopy, _) if has_left_source => return None,
            _ if has_left_source => self,
            (LinkAction::Failover, _) => Self::FailingOver,
            (LinkAction::Recopy, _) => Self::Recopying,
            (LinkAction::Promote | LinkAction::Pause, Self::Adopting | Self::Recopying) => return None,
            (LinkAction::Promote | LinkAction::Pause, Self::Stopping | Self::Truncating) => return None,
            (LinkAction::Promote, Self::Following | Self::Paused) => Self::Promoting,
            (LinkAction::Pause, _) => Self::Paused,
            (LinkAction::Resume, Self::Paused | Self::Promoting | Self::Sealing) => Self::Following,
            _ => self,
        })
    }

    /// Whether the link coordinator may move a topic from this state to `next`.
    pub fn may_advance_to(self, next: LinkState) -> bool {
        matches!(
            (self, next),
            (Self::Promoting, Self::Sealing)
                | (Self::Sealing, Self::Promoting | Self::Promoted)
                | (Self::FailingOver, Self::Aborting)
                | (Self::Aborting, Self::FailedOver)
                | (Self::Stopping, Self::Truncating)
                | (Self::Adopting | Self::Recopying | Self::Truncating, Self::Following)
        )
    }
}

impl CopyFailure {
    /// Returns a message for the operator that explains why copying stopped and how to recover.
    pub fn explain(self, link: &str, topic: &str) -> String {
        let command = |action: &str| format!("`raftsman link {action} {link} --topic {topic}`");
        let keep = format!("To keep this copy and make it writable, run {}.", command("failover"));
        let cause = match self {
            Self::SourceDeleted => return format!("The topic was deleted in the source cluster. {keep}"),
            Self::SourceTruncated => "The source has lost records that were already copied.",
            Self::Diverged => &format!(
                "The source and this copy have different records at the same offsets. If the source has failed over \
                 from this cluster, {} quarantines the newer records here and follows the source.",
                command("rewind")
            ),
            Self::SourceExpired => &format!(
                "The source deleted records before they were copied. To delete the older records here too, and continue \
                 at the source's log start, run {}.",
                command("resume --force")
            ),
            Self::SourceRecreated => "The topic was deleted and created again in the source cluster.",
            Self::TombstonesMissed => &format!(
                "The copy was behind for longer than delete.retention.ms, so compaction in the source cluster may have \
                 removed tombstones and transaction markers before they were copied. To continue anyway, run {}.",
                command("resume --force")
            ),
        };
        format!("{cause} To copy the topic again, run {}. {keep}", command("recopy"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn actions_are_idempotent_and_never_change_whether_a_topic_is_writable() {
        for (state, action) in LinkState::VALUES.iter().flat_map(|s| LinkAction::VALUES.iter().map(|a| (*s, *a))) {
            let Some(next) = state.after(action) else { continue };
            assert_eq!(next.after(action), Some(next), "{state:?} {action:?}");
            assert_eq!(next.is_writable(), state.is_writable(), "{state:?} {action:?}");
            assert!(!(state.aborts_transactions() && next.follows()), "{state:?} {action:?}");
        }
    }
}
