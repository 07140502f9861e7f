//! Reports snapshots that fail, hang or are no longer attempted.

use std::fmt::Display;
use std::time::Duration;

use raftsman_conditions::table::BACKUP_FAILING;
use raftsman_conditions::{Condition, NodeConditions};
use raftsman_types::{BrokerId, span};

const SUBJECT: &str = "snapshots";
/// Backups are overdue after two intervals and this long.
const GRACE_MS: i64 = 20_000;

pub(super) struct BackupStatus {
    conditions: NodeConditions,
    node: BrokerId,
    overdue_after_ms: i64,
    is_expected: bool,
}

impl BackupStatus {
    pub fn new(conditions: NodeConditions, node: BrokerId, interval_ms: i64) -> BackupStatus {
        let overdue_after_ms = interval_ms.saturating_mul(2).saturating_add(GRACE_MS);
        BackupStatus { conditions, node, overdue_after_ms, is_expected: false }
    }

    /// Sets whether this broker is expected to take part in backups. A fenced broker is not.
    pub fn set_expected(&mut self, is_expected: bool) {
        if std::mem::replace(&mut self.is_expected, is_expected) != is_expected {
            self.restart();
        }
    }

    /// Clears the `BACKUP_FAILING` condition. If backups are expected, the condition is raised again unless this method
    /// is called before the next backup is overdue.
    pub fn restart(&self) {
        self.conditions.clear(&BACKUP_FAILING, SUBJECT);
        if self.is_expected {
            let message =
                format!("node {} has completed no backup for over {}", self.node, span(self.overdue_after_ms));
            let grace = Duration::from_millis(self.overdue_after_ms.unsigned_abs());
            self.conditions.raise_after(grace, SUBJECT, Condition::new(&BACKUP_FAILING, message));
        }
    }

    pub fn on_failure(&self, error: &dyn Display) {
        let message = format!("node {} cannot take backups: {error}", self.node);
        self.conditions.raise(SUBJECT, Condition::new(&BACKUP_FAILING, message));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn failed_and_overdue_backups_are_reported_until_one_succeeds() {
        let conditions = NodeConditions::default();
        let shown = async || {
            Vec::from_iter(conditions.collect(1, Duration::ZERO).await.into_iter().map(|it| it.message)).concat()
        };
        let mut status = BackupStatus::new(conditions.clone(), BrokerId(1), 300_000);
        status.set_expected(true);
        assert_eq!(shown().await, "");
        status.on_failure(&"no space");
        status.set_expected(true);
        assert_eq!(shown().await, "node 1 cannot take backups: no space");
        status.restart();
        assert_eq!(shown().await, "");
        status.overdue_after_ms = 0;
        status.restart();
        assert_eq!(shown().await, "node 1 has completed no backup for over 0 s");
        status.set_expected(false);
        assert_eq!(shown().await, "");
    }
}
