//! Interrupted rebuilds of the indexes of aborted transactions in a log that Kafka wrote. Kafka's snapshots have no
//! checksum of those indexes, so recovery takes a missing index to mean that nothing was aborted.

use std::path::Path;

use raftsman_log::PreviousShutdown;
use raftsman_log::fs::FileSystem;
use raftsman_log::sim::{Fault, FaultPlan, FaultTarget, MemoryFs};
use raftsman_records::{BatchBuilder, Compression, crc32c};
use raftsman_types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::repair::{open_for_repair, repair_from};
use super::rig::{DIRECTORY, NOW, Rig, marker, small_segments};

/// A stopped log of transactions with one record each, and with Kafka's snapshots. No transaction spans two segments.
fn kafkas_log(commits: &[bool]) -> Rig {
    let mut rig = Rig::new(small_segments());
    for (id, commit) in (0..).zip(commits) {
        let builder = BatchBuilder::new(Compression::None).producer(ProducerId(id), ProducerEpoch(0), 0);
        rig.append(builder.transactional(true).append(NOW.0, None, Some(b"data"), &[]).build(0, LeaderEpoch::NONE), 0);
        rig.append(marker(id, 0, *commit), 0);
    }
    rig.log.flush(NOW).expect("flushed");
    rig.log.on_recovery_point_checkpointed(rig.log.log_end_offset()).expect("noted");
    rig.log.close(NOW).expect("closed");
    let no_producers = [&[0, 1][..], &crc32c(&[0; 4]).to_be_bytes(), &[0; 4]].concat();
    rig.file_names(".snapshot").iter().for_each(|name| rig.replace(name, &no_producers));
    rig
}

type Corruption = fn(&Rig, Offset);
const CORRUPTIONS: [&[Corruption]; 4] = [&[truncate], &[corrupt_index], &[truncate, corrupt_index], &[append_zeros]];

fn truncate(rig: &Rig, base_offset: Offset) {
    rig.file(&format!("{base_offset:020}.log")).set_length(200).expect("truncated");
}

fn corrupt_index(rig: &Rig, base_offset: Offset) {
    rig.replace(&format!("{base_offset:020}.txnindex"), &[0; 7]);
}

fn append_zeros(rig: &Rig, base_offset: Offset) {
    let name = format!("{base_offset:020}.log");
    rig.replace(&name, &[rig.content(&name), vec![0; 512]].concat());
}

fn sync(rig: &Rig) {
    rig.fs.open_volume(Path::new(DIRECTORY)).and_then(|volume| volume.sync()).expect("synced");
}

/// Opens the log, and repairs the segment if it is corrupt. Returns `None` after an I/O error.
fn recover(rig: &mut Rig, source: &Rig, base_offset: Offset) -> Option<()> {
    open_for_repair(rig, PreviousShutdown::Unclean, source.log.log_end_offset()).ok()?;
    let mut repair = rig.log.begin_repair(base_offset, NOW).ok()?.expect("the segment exists");
    if repair.scan().ok()? {
        repair_from(&mut rig.log, repair, &source.log).ok()?;
    }
    Some(())
}

#[test]
fn aborted_transactions_stay_aborted_if_a_rebuild_is_interrupted_at_any_step() {
    for seed in 0..16 {
        let random = &mut StdRng::seed_from_u64(seed as u64);
        let commits = Vec::from_iter((0..random.random_range(14..20)).map(|_| random.random_bool(0.6)));
        let end = 2 * commits.len() as Offset;
        let expected = Vec::from_iter((0..).step_by(2).zip(&commits).filter(|it| !it.1).map(|it| it.0));
        let mut source = kafkas_log(&commits);
        source.open_again(true, end);
        let base_offset = 8 * random.random_range(0..2);
        let stop = [MemoryFs::kill, MemoryFs::crash][seed / 4 % 2];
        for skip in 0.. {
            let mut rig = kafkas_log(&commits);
            CORRUPTIONS[seed % 4].iter().for_each(|corrupt| corrupt(&rig, base_offset));
            sync(&rig);
            let fault = Fault::Error(std::io::ErrorKind::Other);
            rig.fs.inject(FaultPlan { target: FaultTarget::AnyChange, skip, fault });
            let is_complete = recover(&mut rig, &source, base_offset).is_some();
            let has_failed = rig.fs.disarm();
            assert!(is_complete || has_failed);
            stop(&rig.fs);
            recover(&mut rig, &source, base_offset).unwrap();
            let aborted = rig.log.aborted_transactions(0, end).unwrap();
            assert_eq!(Vec::from_iter(aborted.iter().map(|it| it.first_offset)), expected, "seed {seed}, step {skip}");
            let sizes = Vec::from_iter(rig.file_names(".txnindex").iter().map(|name| rig.content(name).len()));
            assert!(sizes.iter().all(|size| size % 34 == 0), "Kafka could not read {sizes:?}");
            if !has_failed {
                break;
            }
        }
    }
}
