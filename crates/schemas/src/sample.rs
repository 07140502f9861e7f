//! What the sample values of all formats share.

use crate::ordered::Json;

pub(crate) const DATE: &str = "2024-05-01";
pub(crate) const TIME: &str = "14:30:00";
pub(crate) const TIMESTAMP: &str = "2024-05-01T14:30:00Z";
pub(crate) const UUID: &str = "7b1c0f52-3d4e-4a6b-9c8d-0e1f2a3b4c5d";
/// The longest string or array that a schema may demand of a sample.
pub(crate) const MAX_LENGTH: usize = 1_024;

const MAX_DEPTH: usize = 24;
const MAX_BYTES: usize = 1 << 20;
const BYTES_PER_VALUE: usize = 64;

/// Bounds a sample, because types can be recursive, and a few types can describe an exponentially large value.
#[derive(Default)]
pub(crate) struct Walk {
    path: Vec<usize>,
    bytes: usize,
}

impl Walk {
    /// Builds a value of the type `id`, unless the value would be inside another of that type, or exceed a limit.
    pub fn enter(&mut self, id: usize, build: &dyn Fn(&mut Walk) -> Option<Json>) -> Option<Json> {
        self.spend(BYTES_PER_VALUE)?;
        if self.path.len() == MAX_DEPTH || self.path.contains(&id) {
            return None;
        }
        self.path.push(id);
        let value = build(self);
        self.path.pop();
        value
    }

    /// Copies a text of the schema, unless the sample is too large.
    pub fn copy(&mut self, text: &str) -> Option<String> {
        self.spend(BYTES_PER_VALUE + text.len())?;
        Some(text.to_owned())
    }

    fn spend(&mut self, bytes: usize) -> Option<()> {
        self.bytes = self.bytes.saturating_add(bytes);
        (self.bytes <= MAX_BYTES).then_some(())
    }
}

pub(crate) fn string(text: &str) -> Json {
    Json::String(text.to_owned())
}

pub(crate) fn number(text: &str) -> Json {
    Json::Number(text.to_owned())
}
