//! Parsers for the text that settings come in. The command-line tools use them too.

mod duration;
pub mod encoding;
pub mod environment;
pub mod jaas;
mod placeholder;
pub mod properties;
mod similar;

pub use duration::parse_duration;
pub use placeholder::Placeholder;
pub use similar::similar;

/// The elements of a comma-separated list, trimmed and without empty ones.
pub fn elements(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|element| !element.is_empty())
}
