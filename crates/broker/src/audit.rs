//! Writes audit log entries for changes that do not pass through the controller.

use raftsman_types::Caller;

/// Writes an audit log entry, if this caller is audited. `change` returns a description of the change, which may
/// contain text from the client. The description is logged as a `tracing` field, because fields are quoted and the
/// message is not.
pub(crate) fn write(caller: &Caller, verdict: &str, change: impl FnOnce() -> String) {
    if caller.is_audited() {
        let change = change();
        tracing::info!(
            target: "raftsman_audit::change",
            principal = caller.principal.to_string().as_str(),
            address = caller.host().as_str(),
            listener = caller.listener.as_deref().unwrap_or_default(),
            groups = caller.groups.summary(),
            change = change.as_str(),
            "audit: {verdict}"
        );
    }
}
