//! Reads a range of one partition completely, although retention, compaction and transactions go on meanwhile.

use std::ops::Range;
use std::time::{Duration, Instant};

use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::kafka::log_offsets;
use raftsman_cli_support::output::{complain, count};
use raftsman_client::OffsetAt;
use raftsman_client::scan::{Cursor, Direction, ReadAhead, ScanOptions};
use raftsman_types::{ErrorCode, TopicPartition};

use super::latest::Latest;
use super::printer::Printer;
use crate::topics::lookup::is_compacted;

/// How often a read goes on to a newer end before it gives up on overtaking the producers.
const MAX_ROUNDS: usize = 10;
/// How long a command waits for open transactions, in all partitions together.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(10);

pub struct BoundedRead<'a, 'p> {
    printer: &'a mut Printer<'p>,
    reader: ReadAhead<'p>,
    options: ScanOptions,
    /// Whether the range ends with the log, and compaction may remove records in favour of newer ones beyond it.
    /// `None` until it matters.
    reads_on: Option<bool>,
    transaction_wait: Duration,
    /// What is missing from the output, and why.
    pub omissions: Vec<String>,
}

/// Where a scan has stopped.
struct Scanned {
    position: i64,
    /// The log's end in the last response.
    log_end: i64,
    /// Whether offsets had no record, as after compaction.
    has_gaps: bool,
}

impl<'a, 'p> BoundedRead<'a, 'p> {
    pub fn new(printer: &'a mut Printer<'p>, reader: ReadAhead<'p>, options: ScanOptions) -> Self {
        let reads_on = printer.arguments.until.map(|_| false);
        BoundedRead { printer, reader, options, reads_on, transaction_wait: Duration::ZERO, omissions: Vec::new() }
    }

    pub async fn read(&mut self, at: &TopicPartition, range: Range<i64>) -> Result<(), Failure> {
        if !self.printer.arguments.latest {
            return self.read_through(at, range).await.map(drop);
        }
        self.printer.offsets_left += (range.end - range.start).max(0);
        self.printer.latest = Some(Latest::default());
        let end = self.read_through(at, range.clone()).await?;
        self.printer.latest.iter_mut().for_each(|latest| latest.finish_collecting(at));
        self.read_through(at, range.start..end).await?;
        let unprinted = self.printer.latest.as_ref().map_or(0, Latest::unprinted);
        // After reading on, such a key has been deleted.
        if unprinted > 0 && self.printer.arguments.until.is_some() && !self.printer.is_done() {
            self.omissions.push(format!("the values of {} in {at} were removed meanwhile", count(unprinted, "key")));
        }
        Ok(())
    }

    /// Reads the range, and then the records in whose favour compaction may have removed some. Returns where it ended.
    async fn read_through(&mut self, at: &TopicPartition, range: Range<i64>) -> Result<i64, Failure> {
        let mut scanned = self.scan(at, range.clone(), range.end).await?;
        for round in 0.. {
            let is_whole = !scanned.has_gaps || scanned.position >= scanned.log_end;
            if is_whole || self.printer.is_done() || !self.reads_on(at).await {
                break;
            } else if round == MAX_ROUNDS {
                self.omissions.push(format!(
                    "{at} grows faster than it is read, so compaction may have removed keys; --until end accepts that"
                ));
                break;
            }
            scanned = self.scan(at, scanned.position..scanned.log_end, i64::MAX).await?;
        }
        Ok(scanned.position)
    }

    async fn reads_on(&mut self, at: &TopicPartition) -> bool {
        if self.reads_on.is_none() {
            self.reads_on = Some(is_compacted(self.printer.client, &at.topic).await != Some(false));
        }
        self.reads_on == Some(true)
    }

    /// Prints at least the range, and nothing from `limit` on.
    async fn scan(&mut self, at: &TopicPartition, range: Range<i64>, limit: i64) -> Result<Scanned, Failure> {
        let (client, mut progressed) = (self.printer.client, Instant::now());
        let mut cursor = Cursor::new(at.clone(), range.start, limit);
        let (mut log_end, mut has_gaps) = (range.start, false);
        while cursor.position < range.end && !self.printer.is_done() {
            let from = cursor.position;
            let piece = match cursor.peek(&self.options, &self.reader).await {
                Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                    let start = log_offsets(client, vec![at.clone()], OffsetAt::Earliest).await?.remove(at);
                    let start = start.filter(|start| *start > from).ok_or(error)?;
                    self.omissions.push(format!("the records of {at} before offset {start} were deleted meanwhile"));
                    cursor.position = start;
                    continue;
                }
                piece => piece?,
            };
            (log_end, has_gaps) = (piece.end, has_gaps || (piece.records.len() as i64) < piece.next - from);
            self.printer.offsets_left -= piece.next - from;
            self.printer.print(&piece.records).await?;
            cursor.advance(&piece, piece.records.len(), Direction::Forward);
            if cursor.position > from {
                progressed = Instant::now();
                continue;
            }
            if self.options.read_committed && !self.waits_for_transaction(at, from) {
                break;
            } else if progressed.elapsed() > client.options().api_timeout {
                return Err(Failure::Message(format!("the leader of {at} returns no records from offset {from}")));
            }
            // Also without a transaction, a new leader's high watermark can be behind for a moment.
            let waiting = Instant::now();
            tokio::time::sleep(client.options().retry_backoff).await;
            self.transaction_wait += waiting.elapsed();
            cursor = Cursor::new(at.clone(), from, limit);
        }
        Ok(Scanned { position: cursor.position, log_end, has_gaps })
    }

    fn waits_for_transaction(&mut self, at: &TopicPartition, offset: i64) -> bool {
        let why = format!("an open transaction holds back the records of {at} from offset {offset}");
        if self.printer.arguments.read_committed {
            complain!("WARN {why}");
        } else if self.transaction_wait < TRANSACTION_TIMEOUT {
            return true;
        } else {
            self.omissions.push(format!("{why}; --read-committed stops there"));
        }
        false
    }
}
