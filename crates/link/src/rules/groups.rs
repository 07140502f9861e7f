//! Classifies a group offset that is higher in this cluster than in the source.

/// How a group's offset for one partition compares with the source's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    Following,
    /// Higher in this cluster, but not seen to overtake the source after the link had promoted a topic.
    Ahead,
    /// Higher in this cluster, because the application has moved here.
    Moved,
    /// Higher in this cluster, but the group has since committed in the source too.
    RunsInBoth,
    /// Higher in this cluster after a rewind, and not known to have moved before the failover.
    LeftOver,
}

/// What the link coordinator knows about one offset of a group in a round.
#[derive(Debug, Clone, Copy, Default)]
pub struct Evidence {
    /// The previous standing. `None` if this link coordinator has never compared the offset, and the metadata does not
    /// list the offset as moved.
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
    /// Whether the metadata version can store moved groups.
    pub stores_moves: bool,
}

impl Evidence {
    /// Whether the source's offset replaces a higher offset in this cluster.
    pub fn is_replaced(self) -> bool {
        if !self.is_migrating {
            return self.is_restarted || self.has_source_changed;
        }
        self.is_restarted && (self.was_promoted || (self.before == Some(Standing::Following) && !self.has_group_moved))
    }

    /// The standing of an offset that remains higher in this cluster.
    pub fn standing(self) -> Standing {
        match self.before {
            Some(Standing::LeftOver) => Standing::LeftOver,
            _ if self.is_restarted && (self.is_replaced() || !self.has_group_moved) => Standing::LeftOver,
            _ if self.has_source_changed || self.before == Some(Standing::RunsInBoth) => Standing::RunsInBoth,
            _ if !self.is_migrating => Standing::Ahead,
            // At this metadata version, the operator would have no way to accept the problem.
            _ if !self.stores_moves => Standing::Moved,
            Some(Standing::Following | Standing::Moved) => Standing::Moved,
            None if self.has_group_moved => Standing::Moved,
            _ => Standing::Ahead,
        }
    }
}

impl Standing {
    /// Whether the group would skip records after a switch. A group `may_have_moved` if it has members in this cluster
    /// after a promotion.
    pub fn is_problem(self, may_have_moved: bool) -> bool {
        match self {
            Standing::Following | Standing::Moved => false,
            Standing::Ahead | Standing::RunsInBoth => !may_have_moved,
            Standing::LeftOver => true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_has_moved_only_if_it_overtook_the_source_during_a_migration() {
        let unknown = Evidence { is_migrating: true, stores_moves: true, ..Evidence::default() };
        for (evidence, expected) in [
            (unknown, Standing::Ahead),
            (Evidence { before: Some(Standing::Ahead), ..unknown }, Standing::Ahead),
            (Evidence { before: Some(Standing::Following), ..unknown }, Standing::Moved),
            (Evidence { before: Some(Standing::Moved), has_source_changed: true, ..unknown }, Standing::RunsInBoth),
            (Evidence { has_group_moved: true, ..unknown }, Standing::Moved),
            (Evidence { stores_moves: false, ..unknown }, Standing::Moved),
        ] {
            assert_eq!((evidence.standing(), evidence.is_replaced()), (expected, false), "{evidence:?}");
        }
    }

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
