//! What it means if a group's offset is further in this cluster than in the source.

/// How a group's offset for one partition compares with the source's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    Following,
    /// Further here, before the link has promoted any topic.
    Ahead,
    /// Further here, because the application has moved to this cluster.
    Moved,
    /// Further here, but the group has also committed in the source since.
    RunsInBoth,
    /// Further here after a rewind, and not known to have moved before the failover.
    LeftOver,
}

/// What the link coordinator knows about one offset of a group in a round.
#[derive(Debug, Clone, Copy, Default)]
pub struct Evidence {
    /// `None` if this link coordinator has never compared the offset.
    pub before: Option<Standing>,
    /// Whether the link has promoted a topic, so that applications are expected to run in this cluster.
    pub is_migrating: bool,
    /// Whether the topic has just started to follow again.
    pub is_restarted: bool,
    /// Whether the topic was promoted before it started to follow again.
    pub was_promoted: bool,
    /// Whether any offset of the group is [`Standing::Moved`].
    pub has_group_moved: bool,
    pub has_source_changed: bool,
}

impl Evidence {
    /// Whether the source's offset replaces one that is further here.
    pub fn is_replaced(self) -> bool {
        if !self.is_migrating {
            return self.is_restarted || self.has_source_changed;
        }
        self.is_restarted && (self.was_promoted || (self.before == Some(Standing::Following) && !self.has_group_moved))
    }

    /// The standing of an offset that stays further here.
    pub fn standing(self) -> Standing {
        match self.before {
            Some(Standing::LeftOver) => Standing::LeftOver,
            _ if self.is_restarted && (self.is_replaced() || !self.has_group_moved) => Standing::LeftOver,
            _ if self.has_source_changed || self.before == Some(Standing::RunsInBoth) => Standing::RunsInBoth,
            _ if self.is_migrating => Standing::Moved,
            _ => Standing::Ahead,
        }
    }
}

impl Standing {
    /// Whether the group would skip records after a switch. `has_members` refers to this cluster.
    pub fn is_problem(self, has_members: bool) -> bool {
        match self {
            Standing::Following | Standing::Moved => false,
            Standing::Ahead | Standing::RunsInBoth => !has_members,
            Standing::LeftOver => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rewind_during_a_migration_resets_only_groups_that_were_following() {
        let rewound = Evidence { is_migrating: true, is_restarted: true, ..Evidence::default() };
        let following = Evidence { before: Some(Standing::Following), ..rewound };
        assert!(following.is_replaced());
        assert!(following.standing().is_problem(true), "the drill's members have prevented the reset");

        for before in [None, Some(Standing::Following), Some(Standing::Moved)] {
            let moved = Evidence { before, has_group_moved: true, ..rewound };
            assert_eq!((moved.is_replaced(), moved.standing()), (false, Standing::Moved));
            assert!(Evidence { was_promoted: true, ..moved }.is_replaced());
            assert!(Evidence { is_migrating: false, ..moved }.is_replaced());
        }

        // A new link coordinator neither resets the offset nor accepts it, also in later rounds.
        assert_eq!((rewound.is_replaced(), rewound.standing()), (false, Standing::LeftOver));
        let later = Evidence { before: Some(Standing::LeftOver), is_restarted: false, ..rewound };
        assert!(!later.is_replaced() && later.standing().is_problem(false));
    }
}
