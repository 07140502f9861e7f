//! TLS handshakes that keep failing because of a certificate that the node has no copy of.

use std::collections::BTreeMap;

use raftsman_conditions::Condition;
use raftsman_conditions::table::HANDSHAKES_FAILING;
use raftsman_net::{CertificateFailure, NetworkMetrics};
use raftsman_types::listed;

const MAX_NAMED_ADDRESSES: usize = 5;
/// The maximum number of failure reasons that are reported per listener.
const MAX_REASONS: usize = 5;

pub(crate) fn conditions(node: i32, metrics: &NetworkMetrics) -> Vec<Condition> {
    let now = raftsman_net::monotonic_time();
    let listeners = metrics.listeners();
    listeners.iter().flat_map(|(name, it)| of_listener(node, name, &it.certificate_failures.lasting(now))).collect()
}

/// One condition for each reason.
fn of_listener(node: i32, listener: &str, failures: &[CertificateFailure]) -> Vec<Condition> {
    let mut by_reason: BTreeMap<&str, Vec<&CertificateFailure>> = BTreeMap::new();
    failures.iter().for_each(|failure| by_reason.entry(&failure.reason).or_default().push(failure));
    let conditions = by_reason.into_iter().take(MAX_REASONS).map(|(reason, failures)| {
        let addresses = listed(failures.iter().map(|it| it.address), MAX_NAMED_ADDRESSES);
        let message =
            format!("TLS handshakes from {addresses} keep failing on listener {listener} of node {node}: {reason}");
        Condition { age: failures.iter().map(|it| it.age).max(), ..Condition::new(&HANDSHAKES_FAILING, message) }
    });
    conditions.collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn addresses_with_the_same_reason_share_a_warning() {
        let failures = [(1, "expired"), (2, "untrusted"), (3, "expired")].map(|(last, reason)| CertificateFailure {
            address: [192, 0, 2, last].into(),
            reason: reason.to_owned(),
            age: Duration::ZERO,
        });
        let found = of_listener(1, "A", &failures);
        let expected = "TLS handshakes from 192.0.2.1, 192.0.2.3 keep failing on listener A of node 1: expired";
        assert_eq!((found.len(), found[0].message.as_str()), (2, expected));
    }
}
