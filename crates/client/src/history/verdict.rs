use std::fmt;

/// Differences between a history and the records that were read. The names are those of Jepsen's
/// checker for Kafka, if it has one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Verdict {
    /// Acknowledged records that are missing, although later offsets of their partition were read.
    pub lost: Vec<String>,
    /// Acknowledged records at or after the last offset that was read.
    pub unseen: Vec<String>,
    /// Records found more than once. Each additional occurrence is listed.
    pub duplicated: Vec<String>,
    /// Acknowledged records that were found before one that was sent earlier.
    pub out_of_order: Vec<String>,
    /// Offsets with two different records, according to acknowledgements or readers.
    pub inconsistent_offsets: Vec<String>,
    /// Records that a reader got at or before an earlier offset, without a new assignment.
    pub nonmonotonic_polls: Vec<String>,
    /// Records that a reader got after missing others of the log, without a new assignment.
    pub skipped_polls: Vec<String>,
    /// Records of the log that no member of the group has read.
    pub unread: Vec<String>,
    /// Records that a partition's new owner got, although the group had committed a later offset.
    pub regressed: Vec<String>,
    /// Records of aborted transactions that a `read_committed` reader got.
    pub uncommitted: Vec<String>,
    /// Records that are missing, although others of their transaction are there.
    pub torn: Vec<String>,
    /// Records that were rejected or never sent, but are in the log.
    pub phantoms: Vec<String>,
}

/// Counts of records with an unknown outcome. Neither case is an error.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Indeterminate {
    /// Records that are in the log.
    pub present: usize,
    /// Records that are not in the log.
    pub absent: usize,
}

impl Verdict {
    /// Whether there is no error.
    pub fn is_clean(&self) -> bool {
        *self == Verdict::default()
    }

    /// All kinds of errors with their names and records.
    pub fn faults(&self) -> [(&'static str, &[String]); 12] {
        [
            ("lost", &self.lost),
            ("duplicated", &self.duplicated),
            ("out of order", &self.out_of_order),
            ("unseen", &self.unseen),
            ("at an inconsistent offset", &self.inconsistent_offsets),
            ("polled a second time", &self.nonmonotonic_polls),
            ("polled after a skip", &self.skipped_polls),
            ("unread by the group", &self.unread),
            ("read again after a commit", &self.regressed),
            ("read uncommitted", &self.uncommitted),
            ("missing in half a transaction", &self.torn),
            ("phantom", &self.phantoms),
        ]
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The first three are always printed, the others only if they have records.
        let shown = self.faults().into_iter().enumerate().filter(|(place, (_, names))| *place < 3 || !names.is_empty());
        for (place, (fault, names)) in shown {
            let separator = if place > 0 { ", " } else { "" };
            let some = names.iter().take(5).cloned().collect::<Vec<_>>().join(", ");
            write!(f, "{separator}{} {fault} [{some}]", names.len())?;
        }
        Ok(())
    }
}
