//! Removes random combinations of files, or replaces them with older versions. After a repair from an intact replica,
//! consumers must see what they saw before. Until then, a read must be correct or fail.

use std::collections::BTreeSet;
use std::path::Path;

use raftsman_log::{Log, LogError, LogOpening, ReadError};
use raftsman_records::RecordBatch;
use raftsman_types::Offset;

use super::files::Files;
use super::judge::{open, open_with};
use super::mix;
use super::truth::{Truth, batches_of};
use super::world::{NOW, World};

const SAMPLE: u64 = 400;

struct Random(u64);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        self.0 = mix(self.0);
        (self.0 % limit as u64) as usize
    }
}

fn harm(world: &World, random: &mut Random) -> Files {
    let mut files = world.files.clone();
    let segments: Vec<&str> = world.files.keys().filter_map(|path| path.strip_suffix(".log")).collect();
    let first = random.below(2) * random.below(segments.len());
    let lost = &segments[first..first + random.below(2) * random.below(segments.len() - first)];
    files.retain(|path, _| !lost.iter().any(|segment| path.starts_with(segment)));
    let is_copied_over = lost.is_empty() && random.below(3) == 0;
    if is_copied_over {
        files = world.older.clone().into_iter().chain(files).collect();
    }
    let mut kinds = vec![".index", ".txnindex", ".snapshot", "replication-offset", "cleaner-offset"];
    // These files tell which of the segments are left from the older copy.
    if !is_copied_over {
        kinds.extend([".timeindex", "leader-epoch", "log-start-offset", "recovery-point-offset"]);
    }
    for kind in kinds {
        let quarters = [0, 1, 2, 4][random.below(4)];
        let paths: Vec<String> = files.keys().filter(|path| path.contains(kind)).cloned().collect();
        for path in paths {
            // After a crash, a gap above a stale recovery point looks like an unflushed write.
            let may_be_older = lost.is_empty() || kind != "recovery-point-offset" || world.name.ends_with("Stopped");
            match world.older.get(&path).filter(|_| may_be_older && random.below(2) == 0) {
                _ if random.below(4) >= quarters => None,
                Some(older) => files.insert(path, older.clone()),
                None => files.remove(&path),
            };
        }
    }
    files
}

/// Returns the offsets of the batches that a `read_committed` consumer keeps of a fetch of `from..upto`.
fn committed(log: &Log, from: Offset, upto: Offset) -> Result<(Vec<Offset>, Offset), ReadError> {
    let read = log.read(from, 1 << 20, upto, true)?;
    let mut aborted = log.aborted_transactions(from, read.next_offset)?;
    let mut hidden = BTreeSet::new();
    let mut batches = batches_of(&read.chunks);
    batches.retain(|batch| {
        hidden.extend(aborted.extract_if(.., |it| it.first_offset <= batch.last_offset()).map(|it| it.producer_id));
        let header = batch.header();
        if batch.is_control() && header.record_count > 0 {
            hidden.remove(&header.producer_id);
        }
        !batch.is_control() && header.record_count > 0 && !hidden.contains(&header.producer_id)
    });
    Ok((batches.iter().map(RecordBatch::base_offset).collect(), read.next_offset))
}

fn compare_reads(log: &Log, intact: &Log, truth: &Truth) {
    assert_eq!((log.log_start_offset(), log.log_end_offset()), (truth.start, truth.end));
    for from in truth.batches.keys().step_by(3).map(|base| truth.start.max(*base)) {
        match committed(log, from, truth.end) {
            Ok((batches, upto)) => assert_eq!(batches, committed(intact, from, upto).unwrap().0, "{from}..{upto}"),
            Err(error) => assert!(log.incomplete_segments().any(|it| Some(it) == error.corrupt_segment()), "{error}"),
        }
    }
}

/// Repairs the log in place. Returns false if it lacks the leader epochs for that; a broker then copies the whole log.
fn repair(log: &mut Log, intact: &Log) -> bool {
    for base_offset in Vec::from_iter(log.incomplete_segments()) {
        let mut repair = log.begin_repair(base_offset, NOW).unwrap().unwrap();
        assert!(repair.scan().unwrap());
        while let Some(range) = repair.missing().pop() {
            if !repair.fill(&intact.read_range(range, 1).unwrap().unwrap()).unwrap() {
                return false;
            }
        }
        assert!(log.swap_repaired(&repair, repair.write(NOW).unwrap()).unwrap());
    }
    true
}

fn open_for_repair(opening: LogOpening) -> Result<Log, LogError> {
    Ok(opening.open_for_repair(&|_| (), Path::new("/data/quarantine"))?.0)
}

fn check(world: &World, intact: &Log, files: &Files) {
    let mut opened = open_with(files, &world.config, open_for_repair).unwrap();
    let log = &mut opened.log;
    let has_lost = world.files.keys().any(|path| path.ends_with(".log") && !files.contains_key(path));
    assert_eq!(log.incomplete_segments().next().is_some(), has_lost);
    compare_reads(log, intact, &world.truth);
    if !repair(log, intact) {
        let epochs = "t-0/leader-epoch-checkpoint";
        return assert_ne!(files.get(epochs), world.files.get(epochs), "the repair has failed");
    }
    log.flush(NOW).unwrap();
    let repaired = super::files::read(&opened.fs);
    let longest = repaired.iter().filter(|(path, _)| path.ends_with(".log")).map(|(_, bytes)| bytes.len() as u64).max();
    assert!(longest <= Some(world.config.segment_bytes), "lost segments were merged");
    for log in [log, &open(&repaired, &world.config).unwrap().log] {
        compare_reads(log, intact, &world.truth);
        let found = Truth::of(log);
        assert!(found.batches == world.truth.batches);
        assert_eq!((found.last_stable_offset, &found.times), (world.truth.last_stable_offset, &world.truth.times));
    }
}

#[test]
fn missing_and_stale_files_never_change_what_consumers_see() {
    let number = |name| std::env::var(name).ok().and_then(|value| value.parse::<u64>().ok());
    let first = number("RAFTSMAN_DAMAGE_SEED").unwrap_or(1);
    let mut worlds = World::transactional();
    worlds.extend(World::all().into_iter().filter(|world| !world.name.contains("pass")));
    let intact: Vec<_> = worlds.iter().map(|world| open(&world.files, &world.config).unwrap().log).collect();
    let failed = (first..first + number("RAFTSMAN_DAMAGE_STATES").unwrap_or(SAMPLE)).filter(|seed| {
        let mut random = Random(*seed);
        let i = random.below(worlds.len()).min(random.below(worlds.len()));
        let world = &worlds[i];
        let files = harm(world, &mut random);
        let outcome = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| check(world, &intact[i], &files)));
        if outcome.is_err() {
            let missing = Vec::from_iter(world.files.keys().filter(|path| !files.contains_key(*path)));
            let older = Vec::from_iter(files.keys().filter(|path| files.get(*path) != world.files.get(*path)));
            println!("seed {seed}, {}: missing {missing:?}, older {older:?}", world.name);
        }
        outcome.is_err()
    });
    assert_eq!(Vec::from_iter(failed.take(10)), [0; 0], "these seeds have failed");
}

/// Complements the test of all verdicts in `verdict::tests` with real files.
#[test]
#[ignore = "slow"]
fn every_combination_of_intact_missing_and_outdated_files_opens_completely_or_reports_a_loss() {
    let kinds = ["raftsman-start-", "leader-epoch", "recovery-point-offset", ".snapshot", "compaction-progress"];
    for world in World::transactional() {
        let segments: Vec<&str> = world.files.keys().filter_map(|path| path.strip_suffix(".log")).collect();
        for number in 0..3usize.pow(if world.config.compact { 5 } else { 4 }) {
            let states = [1, 3, 9, 27, 81].map(|unit| ["intact", "missing", "outdated"][number / unit % 3]);
            let mut files = world.files.clone();
            for (kind, state) in kinds.into_iter().zip(states).filter(|(_, state)| *state != "intact") {
                files.retain(|path, _| !path.contains(kind));
                files.extend(
                    world.older.clone().into_iter().filter(|(path, _)| path.contains(kind) && state == "outdated"),
                );
            }
            let what = format!("{}: {kinds:?} are {states:?}", world.name);
            let knows_start = states[..2].contains(&"intact");
            let knows_end = states[2] == "intact";
            match open(&files, &world.config) {
                Ok(opened) => {
                    let found = Truth::of(&opened.log);
                    assert!(found.batches == world.truth.batches && found.epochs == world.truth.epochs, "{what}");
                    assert_eq!(found.last_stable_offset, world.truth.last_stable_offset, "{what}");
                }
                Err(error) => assert!(!knows_start, "{what}: {error}"),
            }
            // Without the marker and the snapshots, a gap in a compacted log looks like one that Kafka has left.
            let may_be_kafkas = world.config.compact && states[0] == "missing" && states[3] != "intact";
            let losses = [(0, knows_start), (1, knows_end && !may_be_kafkas), (segments.len() - 1, knows_end)];
            for (lost, _) in losses.into_iter().filter(|(_, is_recorded)| *is_recorded) {
                let mut files = files.clone();
                // Without a start marker, a file that awaits its removal counts as the record of a deletion.
                files.retain(|path, _| !path.starts_with(segments[lost]) && !path.ends_with(".deleted"));
                assert!(open(&files, &world.config).is_err(), "{what}: the loss of segment {lost} goes unnoticed");
            }
        }
    }
}
