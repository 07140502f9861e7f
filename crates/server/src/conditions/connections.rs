//! Connection limits that are reached, or nearly.

use std::cmp::Reverse;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use raftsman_conditions::table::{CONNECTIONS_EXHAUSTED, CONNECTIONS_FILLING, CONNECTIONS_LIMITED};
use raftsman_conditions::{Condition, NodeConditions};
use raftsman_net::{ConnectionLimit, ConnectionUsage, LimitEffect, NetworkThreads, Shortage};

const FILLING_PERCENT: usize = 90;
/// How long an address may be rejected before it counts as locked out. A health check's own attempts end sooner.
const MAX_REJECTION: Duration = Duration::from_secs(20);
const MAX_NAMED_ADDRESSES: usize = 5;

pub(crate) fn watch(conditions: &NodeConditions, node: i32, threads: &Arc<NetworkThreads>) {
    conditions.watch(threads, move |threads| {
        let mut found = judge(node, &threads.shortages(), &threads.connection_usage());
        for condition in found.iter_mut().filter(|it| it.kind != &CONNECTIONS_LIMITED) {
            condition.message += &largest_holders(threads.connections_by_address());
        }
        found
    });
    conditions.watch(threads, move |threads| super::handshakes::conditions(node, threads.metrics()));
}

fn largest_holders(mut counts: Vec<(IpAddr, usize)>) -> String {
    counts.sort_unstable_by_key(|(address, count)| (Reverse(*count), *address));
    let named = counts.iter().take(MAX_NAMED_ADDRESSES).map(|(address, count)| format!("{address} ({count})"));
    format!(". Most connections are from {}", Vec::from_iter(named).join(", "))
}

pub(crate) fn of_accept_errors(node: i32) -> Option<Condition> {
    let (error, age) = raftsman_net::listener::lasting_accept_error()?;
    let condition = Condition::new(&CONNECTIONS_EXHAUSTED, format!("node {node} cannot accept connections: {error}"));
    Some(condition.with_remedy("Raise the node's limit of open files, or lower `max.connections`").aged(age))
}

fn judge(node: i32, shortages: &[Shortage], usage: &[ConnectionUsage]) -> Vec<Condition> {
    let by_limit = shortages.chunk_by(|a, b| (&a.listener, a.limit) == (&b.listener, b.limit));
    let reached = by_limit.filter_map(|shortages| of_limit(node, shortages));
    let is_reported = |usage: &&ConnectionUsage| {
        shortages.iter().any(|shortage| match &usage.listener {
            Some(name) => shortage.limit == ConnectionLimit::Listener && name.eq_ignore_ascii_case(&shortage.listener),
            None => shortage.limit == ConnectionLimit::Total,
        })
    };
    reached.chain(usage.iter().filter(|usage| !is_reported(usage)).filter_map(|usage| filling(node, usage))).collect()
}

/// All `shortages` have the same listener and limit.
fn of_limit(node: i32, shortages: &[Shortage]) -> Option<Condition> {
    let Shortage { listener, limit, .. } = shortages.first()?;
    let addresses = Vec::from_iter(shortages.iter().filter_map(|shortage| match shortage.effect {
        LimitEffect::Rejects(address) => Some(address.to_string()),
        LimitEffect::Delays | LimitEffect::LocksOut => None,
    }));
    let locks_out = shortages.iter().any(|shortage| shortage.effect == LimitEffect::LocksOut);
    let effect = match addresses.split_at(addresses.len().min(MAX_NAMED_ADDRESSES)) {
        ([], _) if locks_out => "locks out new clients".to_owned(),
        ([], _) => "delays new clients".to_owned(),
        (named, []) => format!("rejects connections from {}", named.join(", ")),
        (named, others) => format!("rejects connections from {} and {} more", named.join(", "), others.len()),
    };
    let age = shortages.iter().map(|shortage| shortage.age).max()?;
    // Other limits also reject an address, but the operator has chosen those for that specific address.
    let is_general = matches!(limit, ConnectionLimit::PerAddress | ConnectionLimit::DerivedPerAddress);
    let fails = locks_out || (is_general && age >= MAX_REJECTION);
    let message = format!("listener {listener} of node {node} {effect}, because of {}", describe(*limit, listener));
    let condition = Condition::new(if fails { &CONNECTIONS_EXHAUSTED } else { &CONNECTIONS_LIMITED }, message);
    Some(condition.aged(age))
}

fn filling(node: i32, ConnectionUsage { listener, open, limit }: &ConnectionUsage) -> Option<Condition> {
    if *open == 0 || open.saturating_mul(100) < limit.saturating_mul(FILLING_PERCENT) {
        return None;
    }
    let setting = match listener {
        Some(name) => describe(ConnectionLimit::Listener, name),
        None => describe(ConnectionLimit::Total, ""),
    };
    Some(Condition::new(
        &CONNECTIONS_FILLING,
        format!("node {node} has {open} of the {limit} connections of {setting}"),
    ))
}

fn describe(limit: ConnectionLimit, listener: &str) -> String {
    let fixed = match limit {
        ConnectionLimit::Listener => return format!("listener.name.{}.max.connections", listener.to_ascii_lowercase()),
        ConnectionLimit::Total => "max.connections, which is at most half of the limit of open files",
        ConnectionLimit::CreationRate => "max.connection.creation.rate",
        ConnectionLimit::PerAddress => "max.connections.per.ip",
        ConnectionLimit::DerivedPerAddress => {
            "max.connections, of which one address may use half unless max.connections.per.ip is set. It is at most \
             half of the limit of open files"
        }
        ConnectionLimit::AddressOverride => "max.connections.per.ip.overrides",
        ConnectionLimit::BannedAddress => "a max.connections.per.ip of 0",
        ConnectionLimit::AddressRate => "the quota connection_creation_rate",
        ConnectionLimit::Controller => "its max.connections, or its share of the limit of open files",
    };
    fixed.to_owned()
}

#[cfg(test)]
mod tests {
    use raftsman_net::ConnectionLimit::{
        AddressOverride, BannedAddress, CreationRate, DerivedPerAddress, PerAddress, Total,
    };
    use raftsman_net::LimitEffect::{Delays, LocksOut, Rejects};

    use super::*;

    #[test]
    fn a_lockout_fails_unless_the_operator_has_limited_that_address() {
        let addresses = |count| Vec::from_iter((0..count).map(|last| Rejects([192, 0, 2, last].into())));
        for (limit, effects, open, expected) in [
            (Total, vec![], 89, None),
            (Total, vec![], 90, Some(&CONNECTIONS_FILLING)),
            (Total, vec![Delays, LocksOut], 100, Some(&CONNECTIONS_EXHAUSTED)),
            (CreationRate, vec![Delays], 0, Some(&CONNECTIONS_LIMITED)),
            (PerAddress, addresses(1), 0, Some(&CONNECTIONS_EXHAUSTED)),
            (DerivedPerAddress, addresses(1), 0, Some(&CONNECTIONS_EXHAUSTED)),
            (AddressOverride, addresses(3), 0, Some(&CONNECTIONS_LIMITED)),
            (BannedAddress, addresses(9), 0, Some(&CONNECTIONS_LIMITED)),
        ] {
            let shortage = |effect| Shortage { listener: "A".into(), limit, effect, age: MAX_REJECTION };
            let shortages = Vec::from_iter(effects.into_iter().map(shortage));
            let found = judge(1, &shortages, &[ConnectionUsage { listener: None, open, limit: 100 }]);
            assert_eq!(Vec::from_iter(found.iter().map(|it| it.kind)), Vec::from_iter(expected), "{shortages:?}");
        }
    }

    #[test]
    fn a_short_rejection_warns_and_names_the_setting_to_raise() {
        let (effect, age) = (Rejects([192, 0, 2, 1].into()), MAX_REJECTION - Duration::from_secs(1));
        let found = of_limit(1, &[Shortage { listener: "A".into(), limit: DerivedPerAddress, effect, age }]).unwrap();
        assert_eq!(found.kind, &CONNECTIONS_LIMITED);
        assert!(found.message.contains("192.0.2.1, because of max.connections, "), "{}", found.message);
    }
}
