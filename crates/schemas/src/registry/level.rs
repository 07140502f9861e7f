//! Levels of compatibility: which earlier versions a new schema is compared with, and in which
//! direction.

use std::fmt;

use crate::{Incompatibility, Schema};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Level {
    None,
    /// The new schema reads what the latest version wrote.
    #[default]
    Backward,
    BackwardTransitive,
    /// The latest version reads what the new schema writes.
    Forward,
    ForwardTransitive,
    Full,
    FullTransitive,
}

/// One reason why a level rejects a new schema.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    pub version: i32,
    /// Whether the new schema is the reader and the earlier version the writer, or the reverse.
    pub new_is_reader: bool,
    pub problem: Incompatibility,
}

impl Level {
    pub const ALL: [Self; 7] = [
        Self::None,
        Self::Backward,
        Self::BackwardTransitive,
        Self::Forward,
        Self::ForwardTransitive,
        Self::Full,
        Self::FullTransitive,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Self::None => "NONE",
            Self::Backward => "BACKWARD",
            Self::BackwardTransitive => "BACKWARD_TRANSITIVE",
            Self::Forward => "FORWARD",
            Self::ForwardTransitive => "FORWARD_TRANSITIVE",
            Self::Full => "FULL",
            Self::FullTransitive => "FULL_TRANSITIVE",
        }
    }

    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|level| level.name().eq_ignore_ascii_case(name))
    }

    /// How many of the newest versions count.
    pub(super) fn reach(self) -> usize {
        match self {
            Self::None => 0,
            Self::Backward | Self::Forward | Self::Full => 1,
            Self::BackwardTransitive | Self::ForwardTransitive | Self::FullTransitive => usize::MAX,
        }
    }

    /// Why `new` may not follow `earlier`: versions with their numbers, oldest first. Empty if it
    /// may. The violations against the newest version come first.
    pub fn check(self, new: &Schema, earlier: &[(i32, &Schema)]) -> Vec<Violation> {
        self.check_with_policy(new, earlier, false)
    }

    /// `is_lenient` is the `compatibilityPolicy` `LENIENT`, which affects only JSON Schema.
    pub(super) fn check_with_policy(
        self,
        new: &Schema,
        earlier: &[(i32, &Schema)],
        is_lenient: bool,
    ) -> Vec<Violation> {
        let directions: &[bool] = match self {
            Self::None => &[],
            Self::Backward | Self::BackwardTransitive => &[true],
            Self::Forward | Self::ForwardTransitive => &[false],
            Self::Full | Self::FullTransitive => &[true, false],
        };
        let mut violations = Vec::new();
        for &(version, old) in earlier.iter().rev().take(self.reach()) {
            for &new_is_reader in directions {
                let roles = if new_is_reader { (new, old) } else { (old, new) };
                let problems = match roles {
                    (Schema::Json(reader), Schema::Json(writer)) if is_lenient => {
                        reader.lenient_problems_reading(writer)
                    }
                    (reader, writer) => reader.problems_reading(writer),
                };
                violations.extend(problems.into_iter().map(|problem| Violation { version, new_is_reader, problem }));
            }
        }
        violations
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { version, new_is_reader, problem: Incompatibility { rule, path, explanation } } = self;
        let at = if path.is_empty() { "" } else { " at " };
        if *new_is_reader {
            write!(f, "{rule}{at}{path} (reader: the new schema, writer: version {version}): {explanation}")
        } else {
            write!(f, "{rule}{at}{path} (reader: version {version}, writer: the new schema): {explanation}")
        }
    }
}
