//! Memory budgets. Parsed JSON takes up to 130 times its text, so its size is estimated from the
//! text before anything is allocated. `crates/fuzz/src/schema_memory.rs` compares the estimates
//! of this crate with a counting allocator.

use std::sync::{Mutex, MutexGuard, PoisonError};

use serde_json::Value;

use crate::format::{InvalidPayload, MAX_PAYLOAD_DEPTH, MAX_SCHEMA_DEPTH};
use crate::ordered::Json;

/// For one key or value. It admits 1 MiB of objects with one short member each.
const MAX_VALUE_MEMORY: usize = 96 << 20;
/// For the JSON of a schema and its imports. It admits 4 MiB of Avro fields with short names.
const MAX_DOCUMENT_MEMORY: usize = 48 << 20;
/// Work that takes more memory needs a [`Turn`].
const SMALL_MEMORY: usize = 4 << 20;

/// The most bytes that decoding or encoding may produce. Field names and defaults are repeated for
/// each value, so the input does not bound the output.
pub(crate) fn max_output_bytes(input_bytes: usize) -> usize {
    input_bytes.saturating_mul(8).clamp(16 << 20, 64 << 20)
}

/// Only one thread of the process builds a large structure at a time, so the peak does not grow
/// with the number of threads. A thread that has a turn must not take another.
pub(crate) struct Turn {
    _exclusive: Option<MutexGuard<'static, ()>>,
}

impl Turn {
    pub fn take(memory: usize) -> Self {
        static LARGE: Mutex<()> = Mutex::new(());
        Self { _exclusive: (memory > SMALL_MEMORY).then(|| LARGE.lock().unwrap_or_else(PoisonError::into_inner)) }
    }
}

/// Counts of what a JSON text contains. The text need not be valid.
#[derive(Default)]
struct Shape {
    objects: usize,
    arrays: usize,
    members: usize,
    commas: usize,
    strings: usize,
    numbers: usize,
    depth: usize,
}

impl Shape {
    fn of(text: &[u8]) -> Self {
        let (mut shape, mut depth, mut previous) = (Self::default(), 0_usize, b',');
        let mut bytes = text.iter().copied();
        while let Some(byte) = bytes.next() {
            match byte {
                b'"' => {
                    shape.strings += 1;
                    shape.objects += usize::from(previous == b'{');
                    while bytes.find(|byte| matches!(byte, b'"' | b'\\')) == Some(b'\\') {
                        bytes.next();
                    }
                }
                b'{' | b'[' => {
                    depth += 1;
                    shape.depth = shape.depth.max(depth);
                    shape.arrays += usize::from(byte == b'[');
                }
                b'}' | b']' => depth = depth.saturating_sub(1),
                b':' => shape.members += 1,
                b',' => shape.commas += 1,
                b'-' | b'0'..=b'9' => shape.numbers += usize::from(matches!(previous, b',' | b':' | b'[')),
                ..=b' ' => continue,
                _ => {}
            }
            previous = byte;
        }
        shape
    }

    /// The memory as a [`Json`], without the text itself. The smallest allocation takes 32 bytes.
    fn ordered_memory(&self) -> usize {
        48 * (self.objects + self.arrays) + 32 * (self.commas + self.strings + self.numbers) + 24 * self.members
    }

    /// The memory as a [`Value`], without the text itself. An object allocates space for 11 members.
    fn value_memory(&self) -> usize {
        576 * self.objects + 144 * self.arrays + 80 * self.members + 40 * self.commas + 32 * self.strings
    }
}

/// An upper estimate for a parsed JSON text, without the contents of its strings.
pub fn json_memory(text: &[u8]) -> usize {
    Shape::of(text).value_memory()
}

/// An upper estimate for a value that is kept, with its strings.
pub(crate) fn held_memory(value: &Value) -> usize {
    let text = value.to_string();
    json_memory(text.as_bytes()) + text.len()
}

/// Whether a JSON value takes so much memory that a server should parse only one at a time.
pub fn is_large_json(text: &[u8]) -> bool {
    text.len() > SMALL_MEMORY / 256 && json_memory(text) > SMALL_MEMORY
}

fn admit(memory: usize) -> Result<Turn, InvalidPayload> {
    if memory > MAX_VALUE_MEMORY {
        return Err(InvalidPayload(format!(
            "the value would take {} MiB of memory when parsed, and the limit is {} MiB; split it into smaller records",
            memory.div_ceil(1 << 20),
            MAX_VALUE_MEMORY >> 20
        )));
    }
    Ok(Turn::take(memory))
}

/// Comes before a key or value is parsed as a [`Json`].
pub(crate) fn admit_ordered(text: &str) -> Result<Turn, InvalidPayload> {
    admit(Shape::of(text.as_bytes()).ordered_memory() + text.len())
}

/// Comes before a key or value is parsed as a [`Value`].
pub(crate) fn admit_value(text: &str) -> Result<Turn, InvalidPayload> {
    let shape = Shape::of(text.as_bytes());
    if shape.depth > MAX_PAYLOAD_DEPTH {
        return Err(unreadable(format!("nested more than {MAX_PAYLOAD_DEPTH} levels deep")));
    }
    admit(shape.value_memory() + text.len())
}

pub(crate) fn unreadable(why: impl std::fmt::Display) -> InvalidPayload {
    InvalidPayload(format!("the value cannot be read as JSON: {why}"))
}

/// Parses a schema or an import, and adds what it takes to `memory`. A syntax error follows `problem`.
pub(crate) fn read_document(text: &str, memory: &mut usize, problem: &str) -> Result<Json, String> {
    *memory += Shape::of(text.as_bytes()).ordered_memory() + text.len();
    if *memory > MAX_DOCUMENT_MEMORY {
        return Err(format!(
            "the JSON of the schema and its references would take more than {} MiB of memory when parsed; shorten \
             its longest lists",
            MAX_DOCUMENT_MEMORY >> 20
        ));
    }
    Json::parse(text, MAX_SCHEMA_DEPTH).map_err(|error| format!("{problem}: {error}"))
}
