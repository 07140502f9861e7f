//! OAuth signing keys that cannot be fetched.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_conditions::table::{SIGNING_KEYS_MISSING, SIGNING_KEYS_STALE};
use raftsman_conditions::{Condition, NodeConditions};
use raftsman_env::time::Instant;
use raftsman_net::{KeyFailure, ListenerSecurity};

/// How long the first fetch may take.
const MAX_PENDING: Duration = Duration::from_secs(5);
/// How long refreshes may fail while the cached keys are in use.
const MAX_STALE: Duration = Duration::from_secs(20);

pub(crate) fn watch(conditions: &NodeConditions, node: i32, listeners: &BTreeMap<String, ListenerSecurity>) {
    for (name, server) in listeners.iter().filter_map(|(name, listener)| Some((name, listener.sasl.as_ref()?))) {
        let subject = Arc::<str>::from(format!("listener {name} of node {node}"));
        conditions.watch(server, move |server| {
            let failure = server.key_failure();
            Vec::from_iter(failure.and_then(|it| condition(&subject, &it, !server.awaits_keys(), Instant::now())))
        });
    }
}

fn condition(subject: &str, failure: &KeyFailure, has_keys: bool, now: Instant) -> Option<Condition> {
    let KeyFailure { error, is_pending, since, rejects_tokens } = failure;
    let age = now.duration_since(*since);
    let condition = if has_keys && *rejects_tokens {
        let message = || {
            format!(
                "{subject} rejects OAuth tokens with an unknown signing key, and cannot fetch the keys from {error}"
            )
        };
        (age >= MAX_STALE).then(|| Condition::new(&SIGNING_KEYS_MISSING, message()))
    } else if has_keys {
        let message = || format!("{subject} cannot refresh its OAuth signing keys (JWKS) from {error}");
        (age >= MAX_STALE).then(|| Condition::new(&SIGNING_KEYS_STALE, message()))
    } else {
        let message =
            || format!("{subject} rejects all OAuth tokens, because it has no signing keys (JWKS) from {error}");
        (!is_pending || age >= MAX_PENDING).then(|| Condition::new(&SIGNING_KEYS_MISSING, message()))
    };
    condition.map(|condition| condition.aged(age))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_fetch_only_warns_while_the_cached_keys_suffice() {
        let since = Instant::now();
        for (has_keys, is_pending, seconds, expected) in [
            (false, true, 1, None),
            (false, true, 9, Some(&SIGNING_KEYS_MISSING)),
            (false, false, 0, Some(&SIGNING_KEYS_MISSING)),
            (true, false, 11, None),
            (true, false, 3600, Some(&SIGNING_KEYS_STALE)),
        ] {
            let failure = KeyFailure { error: String::new(), is_pending, since, rejects_tokens: false };
            let found = condition("", &failure, has_keys, since + Duration::from_secs(seconds));
            assert_eq!(found.map(|it| it.kind), expected, "{has_keys} {is_pending} {seconds}");
        }
    }

    #[test]
    fn a_rotated_key_that_cannot_be_fetched_fails_the_check() {
        let failure =
            KeyFailure { error: String::new(), is_pending: false, since: Instant::now(), rejects_tokens: true };
        let kind_after = |age| condition("", &failure, true, failure.since + age).map(|it| it.kind);
        assert_eq!([Duration::ZERO, MAX_STALE].map(kind_after), [None, Some(&SIGNING_KEYS_MISSING)]);
    }
}
