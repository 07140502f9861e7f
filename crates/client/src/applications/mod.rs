//! Explains what applications do to a cluster. The commands and the console share this, so that they agree.
//!
//! The texts contain names that clients have chosen. They must be escaped for display.

mod clients;
mod history;
mod patterns;
#[cfg(test)]
mod tests;
mod transactions;

pub use clients::{ClientFilter, ConnectedClients};
pub use history::GroupHistory;
pub use transactions::BlockingTransaction;

/// A conclusion from what brokers have seen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// A name for scripts.
    pub kind: &'static str,
    pub client_id: String,
    pub host: String,
    pub text: String,
    pub advice: String,
}

impl Finding {
    pub fn to_json(&self) -> serde_json::Value {
        let Finding { kind, client_id, host, text, advice } = self;
        serde_json::json!({ "kind": kind, "client_id": client_id, "host": host, "text": text, "advice": advice })
    }
}

/// Many clients share their library's default ID, so a client is always named with its host.
fn client_name(client_id: &str, host: &str) -> String {
    if client_id.is_empty() { format!("(no client ID) at {host}") } else { format!("{client_id} at {host}") }
}

/// Like [`raftsman_types::span`], but more exact for short times.
fn duration(ms: i64) -> String {
    match ms {
        0..1_000 => format!("{ms} ms"),
        1_000..10_000 if ms % 1_000 != 0 => format!("{:.1} s", ms as f64 / 1e3),
        _ => raftsman_types::span(ms),
    }
}
