//! Compaction on a disk that has less free space than a segment needs.

use std::path::Path;

use raftsman_log::LogConfig;
use raftsman_log::fs::FileSystem;
use raftsman_types::WallTime;

use super::compaction::{DAY_MS, compacted, flush_and_checkpoint, keyed, limits, pass_with, table};
use super::rig::{NOW, Rig};

const FREE_BYTES: u64 = 1_500;

/// Creates a log on a nearly full disk. The first segment holds the value of the key "deleted" and mostly live records.
/// The other segments hold mostly overwritten records.
fn on_a_full_disk() -> Rig {
    let mut rig = Rig::new(LogConfig { segment_bytes: 4_000, index_interval_bytes: 1_000, ..compacted() });
    let value = "v".repeat(100);
    rig.append(keyed(&[("deleted", Some("old"))]), 0);
    for number in 0..100 {
        let key = if number < 20 { format!("live {number}") } else { "overwritten".to_owned() };
        rig.append(keyed(&[(&key, Some(&value))]), 0);
        if number == 30 {
            rig.append(keyed(&[("deleted", None)]), 0);
        }
    }
    flush_and_checkpoint(&mut rig.log);
    leave_free(&rig, FREE_BYTES);
    rig
}

fn leave_free(rig: &Rig, bytes: u64) {
    rig.fs.set_capacity(Some(1 << 30));
    let used = (1 << 30) - rig.fs.space(Path::new("/")).expect("known").free;
    rig.fs.set_capacity(Some(used + bytes));
}

fn compact(rig: &mut Rig, now: WallTime) -> Result<(), String> {
    let remove_due = |log: &mut raftsman_log::Log| {
        log.take_due_deletions(now).iter().for_each(|path| rig.fs.remove_file(path).expect("removed"));
    };
    pass_with(&mut rig.log, limits(), now, remove_due).map(|_| ())
}

#[test]
fn segments_that_fit_free_the_space_for_the_others() {
    let mut rig = on_a_full_disk();
    let (wanted, size) = (table(&rig.log), rig.log.size_in_bytes());
    let error = compact(&mut rig, NOW).expect_err("the first segment does not fit");
    assert!(error.contains("00000000000000000000.log") && error.contains("needs"), "{error}");
    assert_eq!(rig.log.compacted_upto(), 0);
    assert!(rig.log.size_in_bytes() < size / 2, "the other segments are compacted");
    compact(&mut rig, NOW).expect("there is space now");
    assert!(rig.log.compacted_upto() > 0);
    assert_eq!(table(&rig.log), wanted);
}

#[test]
fn a_tombstone_stays_while_its_value_cannot_be_removed() {
    let mut rig = on_a_full_disk();
    let wanted = table(&rig.log);
    for day in [0, 2, 4] {
        leave_free(&rig, FREE_BYTES);
        compact(&mut rig, WallTime(NOW.0 + day * DAY_MS)).expect_err("the first segment does not fit");
        assert_eq!(table(&rig.log), wanted, "on day {day}");
    }
}
