use std::collections::BTreeMap;

use raftsman_types::{ProducerId, TopicIdPartition};

use super::marker::LoggedMarker;
use crate::simulation::invariants::violation::{Checked, Violation};

/// Checks that the coordinator epochs of a producer's markers never fall, so that only one
/// coordinator at a time ends its transactions.
#[derive(Debug, Default)]
pub struct MarkerEpochs {
    newest: BTreeMap<(TopicIdPartition, ProducerId), i32>,
}

impl MarkerEpochs {
    pub fn check(&mut self, at: TopicIdPartition, marker: &LoggedMarker) -> Checked {
        let newest = self.newest.entry((at, marker.producer.id)).or_insert(marker.coordinator_epoch);
        if marker.coordinator_epoch < *newest {
            let what = format!("{at}: {marker:?} after one of coordinator epoch {newest}");
            return Err(Violation::new("one coordinator epoch at a time writes markers", what));
        }
        *newest = marker.coordinator_epoch;
        Ok(())
    }
}
