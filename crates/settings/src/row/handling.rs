//! The columns that say how links, restores, rollbacks and `apply` treat a setting.

/// Which product defines a setting. A rollback to Kafka leaves out Raftsman's settings, and reports them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// Any version of Apache Kafka, or a plugin for it.
    Kafka,
    /// Includes the names that Raftsman shares with other vendors.
    Raftsman,
}

/// What a cluster link copies to a mirror topic. Brokers and controllers of different releases must agree on which
/// settings are `Never` copied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Copied {
    /// The setting concerns each cluster's own brokers and disks.
    Never,
    IfSet,
    /// Also an inherited value, because the two clusters' defaults may differ.
    Effective,
    /// Like `Effective`. If the source reports no usable value, this one applies, which retains all records.
    EffectiveOr(&'static str),
}

/// What a topic keeps when it is restored from a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Restored {
    /// The value names brokers of the old cluster.
    Never,
    IfSet,
    /// Like `IfSet`, but only if the topic used tiered storage.
    IfTiered,
    /// Also an inherited value, if the new cluster has another default.
    Effective,
}

/// Which change `raftsman apply` makes only with `--allow-data-loss`, and the reason that its plan gives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Guard {
    Never,
    /// The change can lose records.
    Records(Danger, &'static str),
    /// The change releases or reorders jobs. It is harmless where no job can be waiting.
    Jobs(Danger, &'static str),
}

/// A change of a setting's effective value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Danger {
    Lower,
    /// Like `Lower`, but negative numbers mean no limit.
    LowerLimit,
    Becomes(&'static str),
    AnyChange,
    /// A share group may begin at a later offset in the partitions that it has not read yet.
    LaterStart,
}

impl Danger {
    /// Compares two canonical values. An unknown value is assumed to be the worst.
    pub fn is_in_change(self, before: Option<&str>, after: Option<&str>) -> bool {
        let number = |text: Option<&str>| text?.parse::<i64>().ok();
        let limit = |text| number(text).map(|number| u64::try_from(number).unwrap_or(u64::MAX));
        let may_differ = before.is_none() || before != after;
        match self {
            Danger::Lower => number(after).unwrap_or(0) < number(before).unwrap_or(i64::MAX),
            Danger::LowerLimit => limit(after).unwrap_or(0) < limit(before).unwrap_or(u64::MAX),
            Danger::Becomes(value) => before != Some(value) && after.is_none_or(|after| after == value),
            Danger::AnyChange => may_differ,
            Danger::LaterStart => before != Some("latest") && after != Some("earliest") && may_differ,
        }
    }
}

/// A topic setting's row has all three columns, and a group setting's row has the guard. The others are `Never`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Handling {
    pub copied: Copied,
    pub restored: Restored,
    pub guard: Guard,
}

impl Handling {
    pub(crate) const NONE: Handling =
        Handling { copied: Copied::Never, restored: Restored::Never, guard: Guard::Never };
}
