//! Topics whose old records are removed while new ones are written, so that power cuts interrupt
//! the removal.

use std::collections::HashMap;
use std::fmt;
use std::time::{Duration, Instant};

use raftsman_client::{Client, ClientError, ClientOptions, Found, History, NewTopic, Verdict};
use raftsman_testkit::{Load, LoadOptions, WAIT_TIMEOUT, key_of, read_log, wait_until};
use raftsman_types::TopicPartition;
use tokio::runtime::Runtime;

use super::machines::Machines;

/// How long a new leader may take until consumers can read all acknowledged records from it.
const LOSS_TIMEOUT: Duration = Duration::from_secs(5);
const KEYS: usize = 7;
const VALUE_BYTES: usize = 300;
/// More than a record and its batch take in the log in addition to the record's value.
const MAX_OVERHEAD_BYTES: usize = 120;
const RETENTION_BYTES: usize = 30_000;
/// The index of a segment has few entries, one for each KiB, so that a segment is full after about
/// six KiB.
const TINY_SEGMENTS: [(&str, &str); 2] = [("index.interval.bytes", "1024"), ("segment.index.bytes", "48")];

/// How old records are removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Removal {
    /// By compaction, which keeps the newest record of each key.
    Compacted,
    /// By `retention.bytes`, which keeps the newest segments.
    Retained,
}

/// A topic with one partition, to which a load writes while old records are removed.
pub struct ShrinkingTopic {
    pub name: String,
    removal: Removal,
    load: Load,
}

/// The result of a topic's load.
pub struct TopicReport {
    pub topic: String,
    pub removal: Removal,
    pub acked: usize,
    /// Acked records that were removed, as they should be.
    pub gone: usize,
    pub given_up: usize,
    /// The error, if the log does not have the expected records.
    pub fault: Option<String>,
}

impl fmt::Display for TopicReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let TopicReport { topic, acked, gone, given_up, fault, .. } = self;
        write!(f, "{topic}: {acked} acked, {gone} gone, {given_up} given up: {}", fault.as_deref().unwrap_or("well"))
    }
}

impl ShrinkingTopic {
    pub fn start(machines: &Machines, number: usize, removal: Removal) -> ShrinkingTopic {
        let retention = RETENTION_BYTES.to_string();
        let (name, mut configs) = match removal {
            Removal::Compacted => (
                format!("compacted-{number}"),
                vec![("cleanup.policy", "compact"), ("min.cleanable.dirty.ratio", "0.01")],
            ),
            Removal::Retained => {
                (format!("retained-{number}"), vec![("cleanup.policy", "delete"), ("retention.bytes", &*retention)])
            }
        };
        configs.extend(TINY_SEGMENTS);
        let configs = configs.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        machines.cluster.tools().create(&NewTopic {
            name: name.clone(),
            partitions: Some(1),
            configs,
            ..NewTopic::default()
        });
        let mut options = LoadOptions::new(&name, 1);
        options.value_bytes = VALUE_BYTES;
        options.keys = KEYS;
        // A low limit makes small batches.
        options.max_in_flight = 5;
        ShrinkingTopic { load: Load::start(machines.cluster.bootstrap_servers(), options), name, removal }
    }

    /// Waits until one of these nodes has started to remove old records.
    pub fn wait_until_records_go(&self, machines: &Machines, nodes: &[usize]) {
        let directory = format!("{}-0", self.name);
        let has_deleted = |at: &usize| {
            let files = std::fs::read_dir(machines.data_of(*at).join(&directory)).into_iter().flatten().flatten();
            files.map(|file| file.path()).any(|path| path.extension().is_some_and(|suffix| suffix == "deleted"))
        };
        wait_until(&format!("segments of {} to be deleted", self.name), WAIT_TIMEOUT, || nodes.iter().any(has_deleted));
    }

    /// Waits for further acks, stops the load, and compares the log with the acknowledged records.
    pub fn finish(self, bootstrap: &str) -> TopicReport {
        self.load.wait_for_acks(50, WAIT_TIMEOUT);
        let report = self.load.stop();
        let runtime = Runtime::new().expect("a runtime can be made");
        let give_up = Instant::now() + LOSS_TIMEOUT;
        loop {
            let read = runtime.block_on(read(bootstrap, &self.name, self.removal));
            let judged = match read {
                Ok((found, log_start)) => judge(self.removal, &report.history, &found, log_start),
                Err(error) => Err(error.to_string()),
            };
            if judged.is_ok() || Instant::now() > give_up {
                return TopicReport {
                    topic: self.name,
                    removal: self.removal,
                    acked: report.history.len(),
                    gone: *judged.as_ref().unwrap_or(&0),
                    given_up: report.given_up.len(),
                    fault: judged.err(),
                };
            }
        }
    }
}

/// Reads all records, and the log start offset.
async fn read(bootstrap: &str, topic: &str, removal: Removal) -> Result<(Vec<Found>, i64), ClientError> {
    let mut found = read_log(bootstrap, topic, 1, WAIT_TIMEOUT).await?;
    found.iter_mut().for_each(|record| record.name.truncate(record.name.trim_end().len()));
    if removal == Removal::Compacted {
        return Ok((found, 0));
    }
    // DeleteRecords with offset 0 deletes nothing, but returns the log start offset.
    let client = Client::connect(bootstrap, ClientOptions::default()).await?;
    let at = TopicPartition { topic: topic.into(), partition: 0 };
    let mut deleted = client.delete_records(&[(at.clone(), 0)].into()).await;
    let log_start = deleted.remove(&at).unwrap_or(Err(ClientError::Closed))?;
    Ok((found, log_start))
}

/// Returns the number of acked records that were removed, or an error if a record is missing that
/// should be in the log.
fn judge(removal: Removal, history: &History, found: &[Found], log_start: i64) -> Result<usize, String> {
    let mut verdict = history.judge(found);
    let gone = verdict.lost.len();
    match removal {
        Removal::Compacted => retain_newest_of_keys(history, &mut verdict),
        Removal::Retained => {
            let offsets: HashMap<&str, Option<i64>> = history.acked().map(|(_, name, offset)| (name, offset)).collect();
            let is_above = |name: &String| offsets.get(&**name).is_none_or(|offset| *offset >= Some(log_start));
            verdict.lost.retain(is_above);
            let first = found.first().map(|record| record.offset);
            if first != Some(log_start) {
                return Err(format!("the log starts at {log_start}, its first record is at {first:?}"));
            }
            if log_start > 0 && found.len() * (VALUE_BYTES + MAX_OVERHEAD_BYTES) < RETENTION_BYTES {
                return Err(format!("only {} records are left, from {log_start} on", found.len()));
            }
        }
    }
    if verdict.is_clean() { Ok(gone) } else { Err(verdict.to_string()) }
}

/// Drops missing records from the verdict unless they are the newest acknowledged ones of their
/// keys.
fn retain_newest_of_keys(history: &History, verdict: &mut Verdict) {
    let newest: HashMap<usize, &str> = history.acked().map(|(_, name, _)| (key_of(name, KEYS), name)).collect();
    verdict.lost.retain(|name| newest.get(&key_of(name, KEYS)) == Some(&&**name));
}

mod tests {
    use raftsman_testkit::Outcome;

    use super::*;

    /// The history of `count` records. The number of each is its offset.
    fn acked(count: usize) -> History {
        let mut history = History::default();
        for number in 0..count {
            history.send(0, format!("0-{number}"));
            history.settle(&format!("0-{number}"), Outcome::Acked(Some(number as i64)));
        }
        history
    }

    fn found(numbers: impl IntoIterator<Item = usize>) -> Vec<Found> {
        let record = |number| Found { partition: 0, offset: number as i64, name: format!("0-{number}") };
        numbers.into_iter().map(record).collect()
    }

    #[test]
    fn a_compacted_topic_must_have_the_newest_record_of_each_key() {
        let history = acked(5 * KEYS);
        let newest = || 4 * KEYS..5 * KEYS;
        assert_eq!(judge(Removal::Compacted, &history, &found(newest()), 0), Ok(4 * KEYS));
        assert_eq!(judge(Removal::Compacted, &history, &found((3..20).chain(newest())), 0), Ok(4 * KEYS - 17));
        // An older record of the same key does not replace the newest.
        let instead = (3 * KEYS + 2..3 * KEYS + 3).chain(newest().filter(|number| *number != 4 * KEYS + 2));
        let fault = judge(Removal::Compacted, &history, &found(instead), 0).expect_err("the newest is gone");
        assert!(fault.contains("1 lost [0-30]"), "{fault}");
        let fault =
            judge(Removal::Compacted, &history, &found(4 * KEYS..5 * KEYS - 1), 0).expect_err("the last is gone");
        assert!(fault.contains("unseen [0-34]"), "{fault}");
        let mut moved = found(newest());
        moved[0].offset -= 1;
        assert!(judge(Removal::Compacted, &history, &moved, 0).is_err(), "it was acked at another offset");
    }

    #[test]
    fn a_topic_with_retention_must_have_all_records_from_its_log_start_offset() {
        let history = acked(1000);
        assert_eq!(judge(Removal::Retained, &history, &found(600..1000), 600), Ok(600));
        assert!(
            judge(Removal::Retained, &history, &found((600..700).chain(701..1000)), 600).is_err(),
            "one is missing"
        );
        assert!(judge(Removal::Retained, &history, &found(601..1000), 600).is_err(), "the first one is missing");
        assert!(judge(Removal::Retained, &history, &found(600..999), 600).is_err(), "the last one is missing");
        assert!(judge(Removal::Retained, &history, &found(990..1000), 990).is_err(), "too much is gone");
        assert!(judge(Removal::Retained, &history, &found([]), 0).is_err(), "all is gone");
    }
}
