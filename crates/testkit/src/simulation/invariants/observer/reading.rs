//! Reads the logs of replicas.

use std::ops::Range;

use bytes::Bytes;
use raftsman_records::split_batches;
use raftsman_replica::sim::SteppedReplicas;
use raftsman_types::{Offset, TopicIdPartition};

use super::Observer;
use crate::simulation::invariants::logs::epoch_boundaries;
use crate::simulation::invariants::{BatchMark, Violation};

const READ_BYTES: usize = 1 << 20;

#[derive(Default)]
pub(super) struct ReadBatches {
    pub marks: Vec<BatchMark>,
    pub chunks: Vec<Bytes>,
    /// The offset after the last one that could not be read, or 0.
    pub readable_from: Offset,
}

impl Observer {
    /// Reads a replica's batches. If it has an injected corruption, returns those after the last unreadable offset.
    pub(super) fn read(
        &self,
        (node, at): (i32, TopicIdPartition),
        replicas: &SteppedReplicas,
        offsets: Range<Offset>,
    ) -> Result<ReadBatches, Violation> {
        let unreadable = |why: String| Violation::new("logs are readable", format!("{at}: broker {node}: {why}"));
        let (mut read, mut next) = (ReadBatches::default(), offsets.start);
        while next < offsets.end {
            let chunks = match replicas.inspect_log(at, next, READ_BYTES) {
                Ok(chunks) => chunks,
                Err(_) if self.corrupt.contains(&(node, at)) => {
                    next += 1;
                    read = ReadBatches { readable_from: next, ..ReadBatches::default() };
                    continue;
                }
                Err(error) => return Err(unreadable(error.to_string())),
            };
            let before = next;
            for batch in chunks.iter().flat_map(|chunk| split_batches(chunk.clone(), false)) {
                let batch = batch.map_err(|error| unreadable(error.to_string()))?;
                if batch.last_offset() >= next {
                    read.marks.push(BatchMark::of(&batch));
                    next = batch.last_offset() + 1;
                }
            }
            read.chunks.extend(chunks);
            if next == before {
                return Err(unreadable(format!("nothing can be read at {next} of {}", offsets.end)));
            }
        }
        Ok(read)
    }

    /// Checks the rules that concern a whole log. Returns false if the replica has to catch up or be repaired first.
    pub fn check_whole_log(
        &self,
        node: i32,
        at: TopicIdPartition,
        replicas: &SteppedReplicas,
    ) -> Result<bool, Violation> {
        let truth = self.truth.partition(at);
        let has_all = replicas.inspect(at).is_some_and(|now| !now.is_offline && now.high_watermark == truth.end());
        if !has_all || !self.is_read(at) || self.corrupt.contains(&(node, at)) {
            return Ok(false);
        }
        let checked = replicas.with_log(at, |log| {
            self.check_committed_view(node, at, log)?;
            epoch_boundaries::check(node, at, log, truth)
        });
        Ok(checked.transpose()?.is_some())
    }
}
