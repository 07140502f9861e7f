use crate::actor::Audit;

/// Writes one audit log line for each change. The change goes into a structured field, which the logger quotes, so that
/// text from a client cannot be mistaken for other log content.
pub(super) fn write(Audit { caller, changes, is_certain }: &Audit) {
    let principal = caller.principal.to_string();
    let address = caller.host();
    for change in changes {
        tracing::info!(
            target: "raftsman_audit::change",
            principal = principal.as_str(),
            address = address.as_str(),
            listener = caller.listener.as_deref().unwrap_or_default(),
            groups = caller.groups.summary(),
            change = change.as_str(),
            "audit: {}",
            if *is_certain { "changed" } else { "may have changed" }
        );
    }
}
