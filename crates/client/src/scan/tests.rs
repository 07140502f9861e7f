use std::cell::Cell;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::Status::{Aborted, Committed, HeldBack};
use super::*;
use crate::ReadRecords;

const LONG: Duration = Duration::from_secs(60);

/// A partition, in which `None` is a marker or a compacted offset.
struct Log {
    offsets: Vec<Option<Status>>,
    /// Offsets in a response, without and with `read_committed`.
    response_offsets: [i64; 2],
    /// The number of initial empty responses, as from a leader that loads from object storage.
    loading: Cell<usize>,
    reads: Cell<usize>,
}

impl Log {
    fn of(offsets: Vec<Option<Status>>, response_offsets: [i64; 2]) -> Log {
        Log { offsets, response_offsets, loading: Cell::new(0), reads: Cell::new(0) }
    }

    fn visible(&self, read_committed: bool) -> Vec<(i64, Status)> {
        let records = (0..).zip(&self.offsets).filter_map(|(offset, status)| Some((offset, (*status)?)));
        records.filter(|(_, status)| !read_committed || *status == Committed).collect()
    }
}

impl Read for Log {
    async fn read(&self, _: &TopicPartition, request: ReadRequest) -> Result<ReadRecords, ClientError> {
        self.reads.set(self.reads.get() + 1);
        let open = self.offsets.iter().position(|it| request.read_committed && *it == Some(HeldBack));
        let end = open.unwrap_or(self.offsets.len()) as i64;
        let is_loading = self.loading.replace(self.loading.get().saturating_sub(1)) > 0;
        let length = if is_loading { 0 } else { self.response_offsets[usize::from(request.read_committed)] };
        let next = (request.from + length).min(end).max(request.from);
        let offsets = self.visible(request.read_committed).into_iter().map(|(offset, _)| offset);
        let records = offsets.filter(|offset| (request.from..next).contains(offset)).map(record).collect();
        Ok(ReadRecords { records, next, end })
    }
}

fn at() -> TopicPartition {
    TopicPartition { topic: "t".into(), partition: 0 }
}

fn record(offset: i64) -> ConsumerRecord {
    ConsumerRecord {
        topic: "t".into(),
        partition: 0,
        offset,
        leader_epoch: 0,
        timestamp_ms: 0,
        is_log_append_time: false,
        key: None,
        value: Some("value".into()),
        headers: Vec::new(),
    }
}

#[tokio::test]
async fn a_scan_finds_each_record_of_a_random_log_once_and_with_its_status() {
    for seed in 0..200 {
        let mut random = StdRng::seed_from_u64(seed);
        let kinds = [None, Some(Aborted), Some(Committed), Some(Committed)];
        let mut offsets = Vec::from_iter((0..random.random_range(0..60)).map(|_| kinds[random.random_range(0..4)]));
        offsets.extend(vec![Some(HeldBack); random.random_range(0..3)]);
        let end = offsets.len() as i64;
        let log = Log::of(offsets, [random.random_range(1..9), random.random_range(1..9)]);
        let (direction, first, last) =
            if random.random() { (Direction::Back, end, 0) } else { (Direction::Forward, 0, end) };
        let piece_bytes = random.random_range(1..200);
        let options = ScanOptions { direction, read_committed: random.random(), piece_bytes, ..ScanOptions::default() };
        let mut expected = log.visible(options.read_committed);
        if direction == Direction::Back {
            expected.reverse();
        }
        let (mut cursor, mut found, skipped) = (Cursor::new(at(), first, last), Vec::new(), random.random_range(0..5));
        cursor.skip(skipped, &options, &log).await.unwrap();
        while !cursor.is_done(direction) {
            let (piece, examined) = (cursor.peek(&options, &log).await.unwrap(), random.random_range(1..9));
            found.extend(piece.records.iter().take(examined).map(|(record, status)| (record.offset, *status)));
            cursor.advance(&piece, examined, direction);
        }
        assert_eq!(found, expected[skipped.min(expected.len())..], "seed {seed}");
        let is_open = log.offsets.contains(&Some(HeldBack));
        assert_eq!(cursor.is_held_back, options.read_committed && is_open, "seed {seed}");

        let (received, expected): (Vec<_>, Vec<_>) =
            log.visible(false).into_iter().map(|(offset, status)| (record(offset), status)).unzip();
        assert_eq!(statuses(&log, &received, LONG).await.unwrap(), expected, "seed {seed}");
    }
}

#[tokio::test]
async fn records_that_are_being_loaded_do_not_pass_for_the_end() {
    let log = Log::of(vec![Some(Committed); 2], [9, 9]);
    let from = |from| ReadRequest { from, max_bytes: 1, max_wait: Duration::ZERO, read_committed: false };
    log.loading.set(3);
    assert_eq!(read_piece(&log, &at(), from(0), LONG).await.unwrap().records.len(), 2);
    assert_eq!(log.reads.get(), 3 + 1, "records without gaps are read only once");
    log.loading.set(usize::MAX);
    assert!(read_piece(&log, &at(), from(2), LONG).await.unwrap().records.is_empty());
    let error = read_piece(&log, &at(), from(0), Duration::from_millis(40)).await.unwrap_err();
    assert!(error.to_string().contains("timed out reading offset 0 of t-0 from object storage"), "{error}");
}
