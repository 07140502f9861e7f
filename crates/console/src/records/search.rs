//! Searches several partitions together, and merges what is found by time.

use std::time::Duration;

use futures::future::join_all;
use raftsman_client::scan::{Direction, Read};
use raftsman_env::time::Instant;
use raftsman_http::schemas::Decoder;
use serde_json::Value;

use super::scan::{Scan, Search};
use super::view::weight;

/// Partitions that are read at the same time.
const AT_ONCE: usize = 8;
/// Memory for the records of one response, and again for those that wait to be merged.
pub(super) const RESULT_BYTES: usize = 8 << 20;

/// Searches until enough records are found, everything has been searched, or the time is over. What
/// is left can be searched later from [`Scan::resume_at`].
pub(super) async fn run(
    scans: &mut [Scan],
    search: &Search,
    read: &impl Read,
    decoder: &Decoder<'_>,
    at_most: Duration,
) -> Vec<Value> {
    let started = Instant::now();
    let direction = search.direction;
    let (mut results, mut bytes) = (Vec::new(), 0);
    while results.len() < search.limit && bytes < RESULT_BYTES {
        let is_searching =
            |scan: &&mut Scan| scan.found.is_empty() && !scan.cursor.is_done(direction) && scan.failure.is_none();
        let mut searching: Vec<&mut Scan> = scans.iter_mut().filter(is_searching).collect();
        if !searching.is_empty() && started.elapsed() < at_most {
            for some in searching.chunks_mut(AT_ONCE) {
                join_all(some.iter_mut().map(|scan| scan.advance(search, read, decoder))).await;
                if started.elapsed() >= at_most {
                    break;
                }
            }
            continue;
        }
        // Each partition has its next record here, unless the time is over.
        let next = scans.iter_mut().filter(|scan| !scan.found.is_empty()).min_by_key(|scan| rank(scan, direction));
        match next.and_then(|scan| scan.found.pop_front()) {
            Some(found) => {
                bytes += weight(&found.view);
                results.push(found.view);
            }
            None => break,
        }
    }
    results
}

/// The scan with the lowest rank has the next record.
fn rank(scan: &Scan, direction: Direction) -> (i64, i32) {
    let time = scan.found.front().map_or(0, |found| found.time);
    match direction {
        Direction::Back => (time.saturating_neg(), -scan.cursor.at.partition),
        Direction::Forward => (time, scan.cursor.at.partition),
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use raftsman_client::{ClientError, ConsumerRecord, ReadRecords, ReadRequest};
    use raftsman_http::schemas::sample;
    use raftsman_http::schemas::sample::Sample;
    use raftsman_types::TopicPartition;

    use super::super::content::Layout;
    use super::super::filter::Filter;
    use super::super::view::Detail;
    use super::*;

    /// Partitions whose record at offset `o` has the time `o * 10 + partition` and the value `o`.
    /// Every third offset is empty, as after compaction.
    struct Fake {
        end: i64,
        reads: Cell<usize>,
    }

    impl Read for Fake {
        async fn read(&self, at: &TopicPartition, request: ReadRequest) -> Result<ReadRecords, ClientError> {
            self.reads.set(self.reads.get() + 1);
            let next = (request.from + i64::from(request.max_bytes / 100)).min(self.end);
            let record = |offset: i64| ConsumerRecord {
                topic: at.topic.clone(),
                partition: at.partition,
                offset,
                leader_epoch: 0,
                timestamp_ms: offset * 10 + i64::from(at.partition),
                is_log_append_time: false,
                key: None,
                value: Some(format!("{offset:>100}").into()),
                headers: Vec::new(),
            };
            let records = (request.from..next).filter(|offset| offset % 3 != 0).map(record).collect();
            Ok(ReadRecords { records, next, end: self.end })
        }
    }

    fn scans(position: i64, last: i64) -> Vec<Scan> {
        (0..3).map(|partition| Scan::new(TopicPartition { topic: "t".into(), partition }, position, last)).collect()
    }

    fn search(direction: Direction, text: Option<&str>, limit: usize) -> Search {
        Search {
            direction,
            filter: Filter::new(None, text),
            layout: Layout::default(),
            detail: Detail::LIST,
            partition_bytes: 64 << 10,
            limit,
            only_counts: false,
            read_committed: true,
            slice: LONG,
        }
    }

    async fn run(scans: &mut [Scan], search: &Search, read: &impl Read, at_most: Duration) -> Vec<Value> {
        super::run(scans, search, read, &Sample::default().decoder(), at_most).await
    }

    fn places(results: &[Value]) -> Vec<(i64, i64)> {
        results.iter().map(|r| (r["partition"].as_i64().unwrap(), r["offset"].as_i64().unwrap())).collect()
    }

    const LONG: Duration = Duration::from_secs(60);

    #[tokio::test]
    async fn the_newest_records_of_all_partitions_come_first_and_can_be_continued() {
        let fake = Fake { end: 200, reads: Cell::default() };
        let search = search(Direction::Back, None, 4);
        let mut scans = scans(200, 0);
        let results = run(&mut scans, &search, &fake, LONG).await;
        assert_eq!(places(&results), [(2, 199), (1, 199), (0, 199), (2, 197)]);
        let examined = |scans: &[Scan]| scans.iter().map(|scan| scan.examined().records).sum::<i64>();
        let (mut all, mut searched) = (places(&results), examined(&scans));
        while !scans.iter().all(|scan| scan.cursor.is_done(Direction::Back) && scan.found.is_empty()) {
            let resumed =
                scans.iter().map(|scan| Scan::new(scan.cursor.at.clone(), scan.resume_at(Direction::Back), 0));
            scans = resumed.collect();
            all.extend(places(&run(&mut scans, &search, &fake, LONG).await));
            searched += examined(&scans);
        }
        let mut expected: Vec<_> = (0..200).filter(|o| o % 3 != 0).flat_map(|o| [(0, o), (1, o), (2, o)]).collect();
        expected.reverse();
        assert_eq!(usize::try_from(searched), Ok(expected.len()));
        assert_eq!(all, expected);
    }

    #[tokio::test]
    async fn forwards_goes_from_the_oldest_to_the_newest() {
        let fake = Fake { end: 1_000, reads: Cell::default() };
        let results = run(&mut scans(5, 1_000), &search(Direction::Forward, None, 5), &fake, LONG).await;
        assert_eq!(places(&results), [(0, 5), (1, 5), (2, 5), (0, 7), (1, 7)]);
    }

    #[tokio::test]
    async fn a_rare_text_is_found_in_few_large_pieces() {
        for (direction, position, last) in [(Direction::Back, 50_000, 0), (Direction::Forward, 0, 50_000)] {
            let fake = Fake { end: 50_000, reads: Cell::default() };
            let mut scans = scans(position, last);
            let results = run(&mut scans, &search(direction, Some("25000"), 50), &fake, LONG).await;
            assert_eq!(results.len(), 3, "{direction:?}");
            assert!(
                scans.iter().all(|scan| scan.cursor.is_done(direction)) && fake.reads.get() < 200,
                "{}",
                fake.reads.get()
            );
        }
    }

    #[tokio::test]
    async fn pieces_that_take_too_long_are_left_and_no_record_is_lost_or_repeated() {
        for (direction, position, last) in [(Direction::Back, 60, 0), (Direction::Forward, 0, 60)] {
            let (fake, quick) = (Fake { end: 60, reads: Cell::default() }, search(direction, Some("1"), 500));
            let expected = run(&mut scans(position, last), &quick, &fake, LONG).await;
            let (mut scans, slow) = (scans(position, last), Search { slice: Duration::ZERO, ..quick });
            assert_eq!(run(&mut scans, &slow, &fake, LONG).await, expected);
            assert_eq!((expected.len(), scans[0].cursor.tally.records), (3 * 10, 40));
            assert!(fake.reads.get() > 3 * 40, "each record ends a piece");
        }
    }

    /// Its newest 20 records are tiny, and the 20 before them have 1 MiB.
    struct Uneven;

    impl Read for Uneven {
        async fn read(&self, _: &TopicPartition, request: ReadRequest) -> Result<ReadRecords, ClientError> {
            let value = vec![b'x'; if request.from < 20 { 1 << 20 } else { 1 }];
            let records = vec![ConsumerRecord { offset: request.from, ..sample::record(None, &value) }];
            Ok(ReadRecords { records, next: request.from + 1, end: 40 })
        }
    }

    #[tokio::test]
    async fn a_piece_that_is_larger_than_expected_is_searched_in_several() {
        let (mut scan, search) = (scans(40, 0).remove(0), search(Direction::Back, None, 500));
        let mut found = Vec::new();
        while !scan.cursor.is_done(Direction::Back) {
            let before = scan.cursor.tally.bytes;
            scan.advance(&search, &Uneven, &Sample::default().decoder()).await;
            assert!(scan.cursor.tally.bytes - before <= 4 << 20);
            found.extend(scan.found.drain(..).map(|found| found.offset));
        }
        assert_eq!(found, Vec::from_iter((0..40).rev()));
    }

    #[tokio::test]
    async fn a_search_whose_time_is_over_goes_on_where_it_stopped() {
        let fake = Fake { end: 50_000, reads: Cell::default() };
        let search = search(Direction::Back, Some("49"), 5);
        let mut scans = scans(50_000, 0);
        assert!(run(&mut scans, &search, &fake, Duration::ZERO).await.is_empty());
        assert_eq!(scans[0].resume_at(Direction::Back), 50_000);
        assert_eq!(run(&mut scans, &search, &fake, LONG).await.len(), 5);
    }
}
