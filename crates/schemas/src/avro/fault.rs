//! An error that collects its path as it propagates, so that success allocates nothing.

use std::fmt::Display;

use crate::format::MAX_PAYLOAD_DEPTH;
use crate::ordered::{Json, Quoted};

/// A longer path is shown by its end.
const MAX_PATH_STEPS: usize = 20;
/// How many symbols or branches a message names.
pub(super) const MAX_LISTED: usize = 10;

pub(super) struct Fault(Box<Details>);

struct Details {
    what: String,
    /// The innermost step is first.
    path: Vec<String>,
    is_limit: bool,
}

impl Fault {
    #[cold]
    pub fn new(what: impl Into<String>) -> Self {
        Self(Box::new(Details { what: what.into(), path: Vec::new(), is_limit: false }))
    }

    /// A fault that another branch of a union cannot mend.
    pub fn limit(what: impl Into<String>) -> Self {
        let mut fault = Self::new(what);
        fault.0.is_limit = true;
        fault
    }

    pub fn too_deep() -> Self {
        Self::limit(format!("the value is nested more than {MAX_PAYLOAD_DEPTH} levels deep"))
    }

    pub fn is_limit(&self) -> bool {
        self.0.is_limit
    }

    pub fn in_field(mut self, name: &str) -> Self {
        self.0.path.push(format!(".{name}"));
        self
    }

    pub fn in_item(mut self, index: impl Display) -> Self {
        self.0.path.push(format!("[{index}]"));
        self
    }

    pub fn describe(self, root: &str) -> String {
        let path = path(root, self.0.path.into_iter());
        if path.is_empty() { self.0.what } else { format!("{path}: {}", self.0.what) }
    }
}

/// Joins steps such as `.id` and `[3]`, which come from the innermost outwards.
pub(super) fn path(root: &str, mut steps: impl Iterator<Item = String>) -> String {
    let shown: Vec<String> = steps.by_ref().take(MAX_PATH_STEPS).collect();
    let gap = if steps.next().is_some() { "…" } else { "" };
    let path: String = [root, gap].into_iter().chain(shown.iter().rev().map(String::as_str)).collect();
    path.trim_start_matches('.').to_owned()
}

/// Quotes the start of a text, for a message.
pub(super) fn quote(text: &str) -> String {
    let start = &text[..text.floor_char_boundary(100)];
    format!("{}{}", Quoted(start), if start.len() < text.len() { "…" } else { "" })
}

/// Names a value in few words, for a message.
pub(super) fn summary(value: &Json) -> String {
    match value {
        Json::String(text) => quote(text),
        Json::Number(digits) if digits.len() > 100 => "a long number".to_owned(),
        Json::Array(_) => "an array".to_owned(),
        Json::Object(_) => "an object".to_owned(),
        short => short.to_string(),
    }
}
