//! The journal of a queue's redrives: the offset metadata of a consumer group, which a transaction can write. The
//! offsets themselves are -1, so that the group has no lag.

use std::ops::Range;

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
