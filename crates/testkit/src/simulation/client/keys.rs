use raftsman_records::BatchBuilder;

use crate::simulation::environment::time::SimTime;

const KEYS: u64 = 5;
/// The interval at which [`Keys::Changing`] replaces its oldest key.
const KEY_INTERVAL_MS: u64 = 300;

/// The keys and tombstones of a client's records. All clients of a topic use the same keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Keys {
    None,
    /// A few keys are written and deleted throughout the run.
    Fixed,
    /// Each key is used only for a while, so that no later record hides a wrong compaction of its last value or tombstone.
    Changing {
        has_tombstones: bool,
    },
}

impl Keys {
    /// Appends a client's record with this serial number. A retry gets the same bytes. `id` identifies the record, and
    /// is its value unless it is a tombstone.
    pub fn append(
        self,
        builder: &mut BatchBuilder,
        (number, created): (u64, SimTime),
        mut id: Vec<u8>,
        padding: usize,
    ) {
        let created_ms = created.0 / 1000;
        let (key, is_tombstone) = match self {
            Keys::None => (None, false),
            Keys::Fixed => (Some(number % KEYS), number.is_multiple_of(7)),
            Keys::Changing { has_tombstones } => {
                (Some(created_ms / KEY_INTERVAL_MS + number % KEYS), has_tombstones && number.is_multiple_of(3))
            }
        };
        let key = key.map(|key| format!("key {key}").into_bytes());
        let timestamp = 1_767_225_600_000 + created_ms as i64;
        if is_tombstone {
            builder.append(timestamp, key.as_deref(), None, &[("id", Some(&id))]);
        } else {
            id.resize(id.len() + padding, 0);
            builder.append(timestamp, key.as_deref(), Some(&id), &[]);
        }
    }
}
