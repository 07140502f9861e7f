//! Judges every combination of intact, missing and outdated files of one replica.
//!
//! The replica has flushed the offsets 12 to 34, in segments that begin at 10, 20 and 30. Each record takes one byte. An
//! outdated file predates the deletion of segment 0 and the roll at 30, and an outdated segment lacks its last records.

use self::State::{Intact, Missing, Outdated};
use super::*;
use crate::journal::{Generation, Head, JournalFiles};

const START: Offset = 12;
const END: Offset = 35;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Intact,
    Missing,
    Outdated,
}

impl State {
    fn pick<T>(self, current: T, outdated: T) -> Option<T> {
        match self {
            Intact => Some(current),
            Missing => None,
            Outdated => Some(outdated),
        }
    }
}

fn combinations<const N: usize>() -> impl Iterator<Item = [State; N]> {
    let state = |number: usize, file: usize| [Intact, Missing, Outdated][number / 3usize.pow(file as u32) % 3];
    (0..3usize.pow(N as u32)).map(move |number| std::array::from_fn(|file| state(number, file)))
}

#[derive(Debug, Clone, Copy)]
struct Files {
    is_clean: bool,
    has_topic_id: bool,
    segments: [State; 3],
    epochs: State,
    start: State,
    flush: State,
    checkpoint: State,
    snapshots: State,
    progress: State,
}

impl Files {
    fn new(states: [State; 9], is_clean: bool, has_topic_id: bool) -> Files {
        let [segments @ .., epochs, start, flush, checkpoint, snapshots, progress] = states;
        Files { is_clean, has_topic_id, segments, epochs, start, flush, checkpoint, snapshots, progress }
    }

    /// After a crash, the checkpoint is a few seconds old, and the flush marker records the rest.
    fn recovery_point(self) -> Offset {
        if self.is_clean { END } else { 25 }
    }

    fn evidence(self) -> Evidence {
        let segments = [(10, 10), (20, 10), (30, 5)].into_iter().zip(self.segments);
        let marker = |offset, segment| MarkedStart { offset, segment, has_gaps: false };
        let newest_snapshot = self.snapshots.pick(if self.is_clean { END } else { 30 }, 20);
        Evidence {
            is_clean: self.is_clean,
            checkpoint: Checkpoint {
                recovery_point: self.checkpoint.pick(self.recovery_point(), 5),
                ..Checkpoint::default()
            },
            segments: segments.filter_map(|((base, length), state)| Some((base, state.pick(length, 3)?))).collect(),
            has_topic_id: self.has_topic_id,
            first_epoch: self.epochs.pick(Some(START), Some(0)).map_or(StoredState::Missing, StoredState::Intact),
            start_markers: Vec::from_iter(self.start.pick(marker(START, 10), marker(0, 0))),
            flush_marker: self.flush.pick(if self.is_clean { 0 } else { END }, 11).unwrap_or(0),
            compaction_progress: self.progress.pick(20, 10).map_or(StoredState::Missing, StoredState::Intact),
            newest_snapshot: newest_snapshot.map(|offset| (offset, Snapshot::ByRaftsman)),
            first_batch_has_epoch: true,
            ..Evidence::default()
        }
    }

    /// Returns whether an intact file proves that the log has reached an offset above `end`.
    fn proves_more_than(self, end: Offset) -> bool {
        let last_record = if self.is_clean { self.snapshots } else { self.flush };
        (last_record == Intact && end < END) || (self.checkpoint == Intact && end < self.recovery_point())
    }
}

fn batches_end(evidence: &Evidence) -> BatchesEnd {
    let mut offset = evidence.segments.keys().next().copied().unwrap_or(0);
    for (&next_segment, length) in &evidence.segments {
        if next_segment > offset {
            let snapshot = evidence.newest_snapshot.filter(|(newest, _)| *newest >= next_segment).map(|(_, it)| it);
            return BatchesEnd {
                offset,
                gap: Some(Gap { previous_segment: SegmentKind::Other, next_segment, snapshot }),
            };
        }
        offset += *length as Offset;
    }
    BatchesEnd { offset, gap: None }
}

fn check(files: Files) {
    let evidence = files.evidence();
    let end = batches_end(&evidence);
    let verdict = judge(&evidence, Some(end));
    let is_repaired = matches!(verdict, Verdict::Repair(_));
    let knows_start = files.start == Intact || files.epochs == Intact;
    assert!(evidence.deleted_below() <= 10 && evidence.log_start(10) <= START, "{files:?} deletes records");
    assert!(evidence.synced_end() <= files.recovery_point(), "{files:?} trusts the page cache");
    if files.segments == [Missing; 3] && !files.has_topic_id {
        // Nothing tells this directory from a new one. The broker compares it with the metadata.
        assert_eq!(verdict, Verdict::Rebuild(Rebuild::Log), "{files:?}");
    } else if files.segments != [Intact; 3] {
        let lacks_start = files.segments[0] == Missing && evidence.has_batches();
        let is_proven = (lacks_start && knows_start) || files.proves_more_than(end.offset);
        assert!(is_repaired || !is_proven, "{files:?} hides a loss: {verdict:?}");
        assert!(
            is_repaired || end.gap.is_none() || verdict == Verdict::Rebuild(Rebuild::Tail),
            "{files:?} keeps a gap"
        );
    } else if knows_start {
        let rebuilt = [
            ("partition.metadata", !files.has_topic_id),
            ("leader-epoch-checkpoint", files.epochs == Missing),
            ("raftsman-start-*", files.start != Intact),
            ("recovery-point-offset-checkpoint", files.checkpoint == Missing),
        ];
        let names = Vec::from_iter(rebuilt.into_iter().filter(|(_, is_rebuilt)| *is_rebuilt).map(|(name, _)| name));
        let expected = if names.is_empty() { Verdict::Intact } else { Verdict::Rebuild(Rebuild::Files(names)) };
        assert_eq!(verdict, expected, "{files:?}");
    } else {
        // The deletion of segment 0 looks like a loss, unless the segments may be Kafka's.
        assert_eq!(is_repaired, [files.start, files.epochs, files.snapshots] != [Missing; 3], "{files:?}");
    }
}

#[test]
fn no_combination_of_files_hides_a_recorded_loss_or_deletes_records() {
    for states in combinations() {
        for (is_clean, has_topic_id) in [(false, false), (false, true), (true, false), (true, true)] {
            check(Files::new(states, is_clean, has_topic_id));
        }
    }
}

#[test]
fn every_combination_with_a_doubtful_journal_is_stale() {
    let generation = |number| Generation { number, salt: 1 };
    for states @ [older, newer, head, mark, frames, segment, others] in combinations() {
        let mut generations = Vec::from_iter(older.pick(6, 2).into_iter().chain(newer.pick(7, 3)).map(generation));
        generations.sort_unstable();
        let heads = Vec::from_iter(head.pick(7, 3).map(generation).map(Head::Open));
        let journal = JournalFiles { is_marked: mark == Intact, generations, heads, has_lost_frames: frames != Intact };
        // Releases up to 0.3.0 write no head. An older copy of all three files is left to the directory's generation.
        let is_one_journal = older == newer && newer != Missing && [newer, Missing].contains(&head);
        for is_clean in [false, true] {
            let files = Files { segments: [Intact, Intact, segment], ..Files::new([others; 9], is_clean, true) };
            let journalled = [(0, vec![1..2, 3..4]), (30, vec![5..7, 7..9])].into();
            let verdict = judge(&Evidence { journal: Some(journal.clone()), journalled, ..files.evidence() }, None);
            if is_one_journal && [mark, frames, segment] == [Intact; 3] && !is_clean {
                assert_eq!(verdict, judge(&files.evidence(), None), "{states:?}");
            } else {
                assert!(matches!(verdict, Verdict::Stale(_)), "{states:?}, clean: {is_clean}: {verdict:?}");
            }
        }
    }
}

#[test]
fn a_cap_overrides_a_checkpoint_from_before_a_truncation() {
    let files = Files { flush: Missing, ..Files::new([Intact; 9], false, true) };
    for (cap, expected) in [(Some(30), Verdict::Intact), (Some(40), Verdict::Repair(END)), (None, Verdict::Repair(END))]
    {
        let checkpoint = Checkpoint { recovery_point: Some(50), high_watermark: 50, cap };
        let evidence = Evidence { checkpoint, ..files.evidence() };
        assert_eq!(judge(&evidence, Some(batches_end(&evidence))), expected, "{cap:?}");
    }
}
