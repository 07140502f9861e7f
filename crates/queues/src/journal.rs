//! The journal of a queue's redrives: the offset metadata of a consumer group, which a transaction can write. The
//! offsets themselves are -1, so that the group has no lag. Their leader epochs are those of the entries.

use std::collections::BTreeMap;
use std::ops::Range;

use raftsman_client::{Client, ClientError, Offsets};
use raftsman_protocol::redrive::{JOURNAL_SUFFIX, RECORD_SUFFIX};
use raftsman_types::ErrorCode;

use crate::{QueueError, unless};

/// Keeps an entry within the default of `offset.metadata.max.bytes`.
const MAX_COPIED_RANGES: usize = 100;

/// What the last transaction has noted for a partition of the dead-letter topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Entry {
    /// Redriven offsets that the record may lack. Empty after a complete redrive, so that an operator can reset the
    /// record.
    pub batch: Range<i64>,
    /// A copy of the record, which applies only if the record's group was deleted.
    pub copy: Vec<Range<i64>>,
}

impl Entry {
    pub fn encode(&self) -> String {
        let ranges = [&self.batch].into_iter().chain(self.copy.iter().take(MAX_COPIED_RANGES));
        Vec::from_iter(ranges.map(|range| format!("{}-{}", range.start, range.end))).join(",")
    }

    pub fn decode(text: &str) -> Option<Entry> {
        let mut ranges = text.split(',').map(|range| {
            let (start, end) = range.split_once('-')?;
            Some(start.parse().ok()?..end.parse().ok()?)
        });
        Some(Entry { batch: ranges.next()??, copy: ranges.collect::<Option<_>>()? })
    }
}

/// Completes the reset of a share group to `offsets`. If that group is a queue's record, this removes the last batches
/// of a killed redrive from the journal, where they would still count as redriven.
pub async fn reset_journal(client: &Client, group: &str, offsets: &Offsets) -> Result<(), QueueError> {
    let Some(queue) = group.strip_suffix(RECORD_SUFFIX) else { return Ok(()) };
    let journal = format!("{queue}{JOURNAL_SUFFIX}");
    let resetting = async {
        let entries = unless(ErrorCode::GroupAuthorizationFailed, client.offsets_with_metadata(&journal, false).await)?;
        let has_batch = |text: &str| Entry::decode(text).is_some_and(|entry| !entry.batch.is_empty());
        let left = entries.into_iter().flatten().filter(|(at, (_, text))| offsets.contains_key(at) && has_batch(text));
        let empty: BTreeMap<_, _> = left.map(|(at, _)| (at, -1)).collect();
        if empty.is_empty() { Ok(()) } else { client.alter_offsets(&journal, &empty).await }
    };
    resetting.await.map_err(|why: ClientError| {
        QueueError::Message(format!(
            "group {group} is reset, but the last batch of a killed redrive may still count as redriven: {why}. \
             Repeat the reset, which needs Read on the group {journal}"
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_keeps_its_stored_form_and_fits_the_metadata() {
        let entry = Entry { batch: 3..7, copy: vec![0..3, 9..10] };
        assert_eq!(entry.encode(), "3-7,0-3,9-10");
        assert_eq!(["3-7,0-3,9-10", "", "3-7,x"].map(Entry::decode), [Some(entry), None, None]);
        let longest = i64::MAX - 1..i64::MAX;
        assert!(Entry { copy: vec![longest.clone(); 500], batch: longest }.encode().len() <= 4_096);
    }
}
