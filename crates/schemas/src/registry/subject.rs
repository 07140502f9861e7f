//! Subject names and their contexts.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

/// `orders-value` in the default context, or `:.test:orders-value` in the context `.test`.
///
/// A subject without a name stands for its context. Subjects sort by context, then by name, and the
/// default context comes first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Subject {
    text: Arc<str>,
    name_at: usize,
}

impl Subject {
    pub fn new(text: &str) -> Self {
        let mut text = text;
        while let Some(name) = text.strip_prefix(":.:") {
            text = name;
        }
        match text.strip_prefix(":.").map(|rest| rest.find(':')) {
            None => Self { text: text.into(), name_at: 0 },
            Some(Some(end)) => Self { text: text.into(), name_at: end + 3 },
            Some(None) if text == ":." => Self::default(),
            Some(None) => Self { text: format!("{text}:").into(), name_at: text.len() + 1 },
        }
    }

    /// The context that is written `test`, `.test` or `:.test:`.
    pub(super) fn of_context(context: &str) -> Self {
        let context = context.trim_matches(':');
        Self::new(&format!(":.{}:", context.strip_prefix('.').unwrap_or(context))).context()
    }

    pub fn as_str(&self) -> &str {
        &self.text
    }

    pub(super) fn name(&self) -> &str {
        &self.text[self.name_at..]
    }

    fn qualifier(&self) -> &str {
        &self.text[..self.name_at]
    }

    pub(super) fn is_context(&self) -> bool {
        self.name().is_empty()
    }

    pub(super) fn in_default_context(&self) -> bool {
        self.name_at == 0
    }

    pub(super) fn context(&self) -> Self {
        Self { text: self.qualifier().into(), name_at: self.name_at }
    }

    /// `.test`, or `.` for the default context.
    pub(super) fn context_name(&self) -> &str {
        if self.in_default_context() { "." } else { self.qualifier().trim_matches(':') }
    }

    pub(super) fn shares_context(&self, other: &Self) -> bool {
        self.qualifier() == other.qualifier()
    }

    /// The subject that `text` means in this one's context, unless it names a context itself.
    pub fn resolve(&self, text: &str) -> Self {
        if text.starts_with(":.") { Self::new(text) } else { Self::new(&format!("{}{text}", self.qualifier())) }
    }
}

impl Ord for Subject {
    fn cmp(&self, other: &Self) -> Ordering {
        if self.name_at == other.name_at { self.text.cmp(&other.text) } else { self.qualifier().cmp(other.qualifier()) }
    }
}

impl PartialOrd for Subject {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
