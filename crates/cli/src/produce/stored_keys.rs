//! Finds the stored form of a key. Compaction compares bytes within one partition, but the key that a user types, or
//! copies from `consume`, can be stored with an older schema ID, as a binary number, or in another partition.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use raftsman_changes::topics::LogRanges;
use raftsman_cli_support::dialog::printable;
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::count;
use raftsman_client::scan::{Cursor, Direction, ScanOptions, Status};
use raftsman_client::{Client, ConsumerRecord, ProducerRecord};
use raftsman_schemas::registry::wire::Part;
use raftsman_types::ErrorCode;

use super::Arguments;
use super::lines::compact;
use super::schemas::Schemas;
use crate::records::decoded::Data;
use crate::status_line::StatusLine;
use crate::topics::lookup::{find_partitions, is_compacted};

const MAX_KEYS: usize = 2_000_000;

/// The newest record of one stored form of a key.
#[derive(Clone)]
struct Stored {
    partition: i32,
    key: Bytes,
    /// The schema ID, if a header has it.
    header: Option<Bytes>,
    is_deleted: bool,
    timestamp_ms: i64,
}

pub struct StoredKeys<'a> {
    arguments: &'a Arguments,
    client: &'a Client,
    /// The forms of each key, by its [`comparable`] text. `None` until the topic has been read.
    by_text: Option<BTreeMap<Vec<u8>, Vec<Stored>>>,
    is_compacted: Option<bool>,
    /// Whether the user may not read the topic.
    is_denied: bool,
}

impl<'a> StoredKeys<'a> {
    pub fn new(arguments: &'a Arguments, client: &'a Client) -> Self {
        StoredKeys { arguments, client, by_text: None, is_compacted: None, is_denied: false }
    }

    /// The records that update or delete the key as it is stored. Empty if `record`, whose key was `typed`, will do.
    pub async fn matching(
        &mut self,
        record: &ProducerRecord,
        typed: &[u8],
        schemas: &mut Schemas<'_>,
    ) -> Result<Vec<ProducerRecord>, Failure> {
        let Arguments { topic, tombstone, placement, .. } = self.arguments;
        if self.is_denied || (!tombstone && !self.may_have_older_form(record, schemas).await?) {
            return Ok(Vec::new());
        }
        let own = record.key.as_deref().unwrap_or_default();
        let encoded = schemas.encoded_key_json(record).map_or_else(|| shown(own), String::into_bytes);
        let mut texts = vec![comparable(typed), comparable(&encoded)];
        texts.dedup();
        // With these flags, the user decides where the record goes if its key is not found.
        let is_placed = placement.partition.is_some() || placement.partitioner.is_some();
        if self.by_text.is_none() {
            self.by_text = Some(match self.read(tombstone.then_some(&texts), schemas).await {
                Err(Failure::Client(error)) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
                    if !is_placed && schemas.has_older_key_schemas().await? {
                        return Err(Failure::Message(format!(
                            "{topic}-key has several versions, and finding the one of the stored key needs Read on \
                             {topic}; --partitioner writes the key with the latest"
                        )));
                    }
                    self.is_denied = true;
                    return Ok(Vec::new());
                }
                keys => keys?,
            });
        }
        let stored = texts.iter().filter_map(|text| self.by_text.as_ref()?.get(text)).flatten();
        let is_exact = self.arguments.encoding.key_type.is_some();
        let stored = Vec::from_iter(stored.filter(|it| !is_exact || *it.key == *own));
        if stored.is_empty() && *tombstone && !is_placed {
            return Err(Failure::Message(format!(
                "no record of {topic} has the key {}, so nothing was written. To write the tombstone anyway, add \
                 --partitioner murmur2 or --partition",
                printable(&String::from_utf8_lossy(typed))
            )));
        }
        let live = BTreeSet::from_iter(stored.iter().filter(|it| !it.is_deleted).map(|it| &it.key));
        if live.len() > 1 && schemas.schema(Part::Key).is_none() {
            return Err(Failure::Message(format!(
                "{topic} has {} different keys that look like this one, so nothing was written; --key-type chooses one",
                live.len()
            )));
        }
        Ok(Vec::from_iter(targets(stored, record.value.is_none()).into_iter().map(|it| it.addressed(record))))
    }

    async fn may_have_older_form(
        &mut self,
        record: &ProducerRecord,
        schemas: &mut Schemas<'_>,
    ) -> Result<bool, Failure> {
        if self.arguments.reader.records || !schemas.has_older_key_schemas().await? {
            return Ok(false);
        }
        if self.is_compacted.is_none() {
            self.is_compacted = Some(is_compacted(self.client, &self.arguments.topic).await == Some(true));
        }
        Ok(record.value.is_none() || self.is_compacted == Some(true))
    }

    /// Reads all keys of the topic, or only those with one of the `wanted` texts.
    async fn read(
        &self,
        wanted: Option<&Vec<Vec<u8>>>,
        schemas: &mut Schemas<'_>,
    ) -> Result<BTreeMap<Vec<u8>, Vec<Stored>>, Failure> {
        let (client, Arguments { topic, placement, .. }) = (self.client, self.arguments);
        let ranges =
            LogRanges::ask(client, find_partitions(client, topic, placement.partition.as_slice()).await?).await?;
        ranges.check_complete()?;
        let (mut keys, mut progress, mut total) = (BTreeMap::<_, Vec<Stored>>::new(), StatusLine::on_stderr(true), 0);
        for ((at, start), end) in ranges.starts.into_iter().zip(ranges.ends.into_values()) {
            let mut cursor = Cursor::new(at, start, end);
            while !cursor.is_done(Direction::Forward) {
                let piece = cursor.peek(&ScanOptions::default(), client).await?;
                for (record, status) in &piece.records {
                    let Some(key) = record.key.as_deref() else { continue };
                    let text = schemas.stored_key_json(record).await?.map_or_else(|| shown(key), String::into_bytes);
                    let text = comparable(&text);
                    if *status != Status::Aborted && wanted.is_none_or(|it| it.contains(&text)) {
                        let forms = keys.entry(text).or_default();
                        forms.retain(|it| (it.partition, &*it.key) != (record.partition, key));
                        forms.push(Stored::of(record, key));
                    }
                }
                if keys.len() > MAX_KEYS {
                    return Err(Failure::Message(format!(
                        "{topic}-key has several versions, and {topic} has more than {MAX_KEYS} keys, which is too many \
                         to find the version of each. Edit lines of `consume --json`, and add --records"
                    )));
                }
                total += piece.records.len();
                progress.show(|| format!("Searched {} for the key", count(total, "record")));
                cursor.advance(&piece, piece.records.len(), Direction::Forward);
            }
            if cursor.is_held_back {
                return Err(Failure::Message(format!("the leader of {} has changed; try again", cursor.at)));
            }
        }
        progress.clear();
        Ok(keys)
    }
}

impl Stored {
    /// Copies the bytes, which would otherwise keep their whole batch in memory.
    fn of(record: &ConsumerRecord, key: &[u8]) -> Stored {
        let header = record.headers.iter().rfind(|(name, _)| name == Part::Key.header());
        Stored {
            partition: record.partition,
            key: Bytes::copy_from_slice(key),
            header: header.and_then(|(_, value)| value.as_deref()).map(Bytes::copy_from_slice),
            is_deleted: record.value.is_none(),
            timestamp_ms: record.timestamp_ms,
        }
    }

    fn addressed(&self, record: &ProducerRecord) -> ProducerRecord {
        let mut record =
            ProducerRecord { partition: Some(self.partition), key: Some(self.key.clone()), ..record.clone() };
        record.headers.extend(self.header.clone().map(|id| (Part::Key.header().to_owned(), Some(id))));
        record
    }
}

/// A tombstone goes to every form that has a value. Anything else goes to the newest form.
fn targets(mut stored: Vec<&Stored>, is_tombstone: bool) -> Vec<&Stored> {
    stored.sort_by_key(|it| (!it.is_deleted, it.timestamp_ms));
    let live = stored.iter().filter(|it| !it.is_deleted).count();
    let kept = if is_tombstone { live.max(1) } else { 1 };
    stored.split_off(stored.len().saturating_sub(kept))
}

/// A key without a schema, as `consume` shows it.
fn shown(key: &[u8]) -> Vec<u8> {
    Data::without_schema(Some(key), true).bytes().to_vec()
}

/// `consume` shows JSON without its blanks.
fn comparable(text: &[u8]) -> Vec<u8> {
    let is_json =
        |text: &&str| text.starts_with(['{', '[']) && serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok();
    str::from_utf8(text).ok().filter(is_json).map_or_else(|| text.to_vec(), |json| compact(json).into_bytes())
}
