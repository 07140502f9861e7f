//! Warns of clients that a quota keeps throttling.

use std::time::Duration;

use raftsman_conditions::Condition;
use raftsman_conditions::table::QUOTA_THROTTLING;
use raftsman_quota::{Subject, Throttled};
use raftsman_types::{BrokerId, MonotonicTime};

/// Quotas are meant to flatten shorter bursts.
const MIN_DURATION: Duration = Duration::from_secs(30);
const MAX_NAMED: usize = 3;
const MAX_NAME_CHARS: usize = 100;

pub(super) fn condition(broker: BrokerId, throttled: &[Throttled], now: MonotonicTime) -> Option<Condition> {
    let is_lasting = |it: &&Throttled| it.ongoing_for(now).is_some_and(|duration| duration >= MIN_DURATION);
    let mut lasting = Vec::from_iter(throttled.iter().filter(is_lasting));
    lasting.sort_by_key(|it| it.since);
    let age = now.since(lasting.first()?.since);
    let named = lasting.iter().take(MAX_NAMED).map(|it| format!("{} ({})", describe(&it.subject), it.kind.key()));
    let others = (lasting.len() > MAX_NAMED).then(|| format!("{} more", lasting.len() - MAX_NAMED));
    let clients = Vec::from_iter(named.chain(others)).join(", ");
    Some(Condition::new(&QUOTA_THROTTLING, format!("quotas on broker {broker} keep throttling {clients}")).aged(age))
}

/// Shortens and escapes the names, because clients choose them.
fn describe(subject: &Subject) -> String {
    let parts = [("user", &subject.user), ("client", &subject.client_id), ("address", &subject.address)];
    let parts = parts.into_iter().filter_map(|(what, name)| {
        Some(format!("{what} {:?}", String::from_iter(name.as_ref()?.chars().take(MAX_NAME_CHARS))))
    });
    Vec::from_iter(parts).join(" with ")
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::QuotaKind;

    use super::*;

    #[test]
    fn only_long_throttling_that_continues_is_reported() {
        let at = |seconds: u64| MonotonicTime::from_millis(seconds * 1_000);
        let message = |until, now| {
            let subject = Subject { client_id: Some("a\nb".into()), ..Subject::default() };
            let (since, until) = (at(0), at(until));
            let throttled =
                Throttled { kind: QuotaKind::Produce, subject, count: 1, time: Duration::ZERO, since, until };
            condition(BrokerId(1), &[throttled], at(now)).map(|it| it.message)
        };
        assert_eq!([message(300, 5), message(25, 31), message(40, 60)], [None, None, None]);
        let expected = r#"quotas on broker 1 keep throttling client "a\nb" (producer_byte_rate)"#;
        assert_eq!(message(40, 41).as_deref(), Some(expected));
    }
}
