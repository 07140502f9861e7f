//! A log directory's journal, replayed into a log. The frames get correct checksums, so that their
//! entries are read.

use std::path::Path;
use std::sync::Arc;

use raftsman_log::dir::LogDirectory;
use raftsman_records::crc32c;

use super::log_files::{self, BESIDE, GOOD, TOPIC_ID};
use crate::input::{Input, piece};
use crate::memory::bounded;

const PATH: &str = "/data/raftsman-journal-00000000000000000000-0000000000000001";
const SALT: u64 = 1;
const MAX_FRAMES: usize = 4;

pub(super) fn run(data: &[u8]) {
    let (mut input, mut file) = (Input::new(data), Vec::new());
    for _ in 0..input.below(MAX_FRAMES + 1) {
        let entries = input.piece();
        file.extend(SALT.to_be_bytes());
        file.extend([entries.len() as u32, crc32c(entries)].into_iter().flat_map(u32::to_be_bytes));
        file.extend(entries);
        file.resize(file.len().next_multiple_of(4096), 0);
    }
    file.extend(input.all());
    let fs = log_files::file_system(&GOOD);
    log_files::write(&fs, Path::new(PATH), &file);
    let directory = LogDirectory::open(Arc::new(fs.clone()), "/data").expect("the directory opens");
    let replicas = directory.partitions().expect("memory can be listed");
    if bounded(file.len(), BESIDE, || directory.replay_journal(&replicas)).is_ok() {
        // The entries may have corrupted the log.
        drop(log_files::open(&fs, false, 0));
    }
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let entry = |kind: u8, offset: i64| [&[kind][..], &TOPIC_ID.0.0, &[0; 4], &offset.to_be_bytes()].concat();
    let segment = GOOD.iter().find(|(name, _)| name.ends_with("0.log")).map_or(&[][..], |(_, bytes)| bytes);
    let write = [&entry(1, 0)[..], &[0; 8], &(segment.len() as u32).to_be_bytes(), segment].concat();
    vec![[&[1][..], &piece(&write)].concat(), [&[2][..], &piece(&write), &piece(&entry(2, i64::MAX))].concat()]
}
