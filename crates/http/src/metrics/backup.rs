use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, SystemTime};

use raftsman_broker::config::RemoteConfig;

use super::page::Page;
use super::table::{BACKUP_AGE, BACKUP_INTERVAL};

pub(super) fn write(page: &mut Page, remote: Option<&RemoteConfig>, last_ms: &AtomicI64) {
    let age = match last_ms.load(Ordering::Relaxed).unsigned_abs() {
        0 => Duration::ZERO,
        ms => (SystemTime::UNIX_EPOCH + Duration::from_millis(ms)).elapsed().unwrap_or_default(),
    };
    page.value(&BACKUP_AGE, age.as_secs_f64());
    page.value(&BACKUP_INTERVAL, remote.and_then(|remote| remote.backup_interval).unwrap_or_default().as_secs_f64());
}
