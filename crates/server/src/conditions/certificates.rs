//! Certificates that have expired or will expire soon.

use std::collections::BTreeMap;
use std::time::SystemTime;

use raftsman_conditions::Condition;
use raftsman_conditions::table::{CERTIFICATE_EXPIRED, CERTIFICATE_EXPIRING};
use raftsman_net::{Validity, ValidityState};

const REMEDY_IF_UNUSED: &str = "Renew that CA certificate in the keystore's chain, or remove it if clients trust a \
                                newer root. The node reloads the file automatically";

/// Who depends on a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Peers {
    Applications,
    Nodes,
    /// Only the console and metrics, or possibly nobody.
    Optional,
}

/// A listener, or a node's connections to one.
pub(crate) struct CertificateUse {
    pub name: String,
    pub peers: Peers,
    pub path: Vec<Validity>,
}

/// One condition for each certificate, however many listeners have it.
pub(crate) fn conditions(node: i32, uses: &[CertificateUse], now: SystemTime) -> Vec<Condition> {
    let mut by_certificate: BTreeMap<&Validity, Vec<&CertificateUse>> = BTreeMap::new();
    for used in uses {
        used.path.iter().for_each(|validity| by_certificate.entry(validity).or_default().push(used));
    }
    let conditions = by_certificate.into_iter().filter_map(|(validity, uses)| {
        let problem = validity.problem(now)?;
        let is_rejected = |used: &&CertificateUse| match used.peers {
            Peers::Applications => true,
            Peers::Nodes => !validity.is_anchor,
            Peers::Optional => false,
        };
        let is_invalid = validity.state(now) != ValidityState::ExpiresSoon;
        let fails = is_invalid && !validity.may_be_unused && uses.iter().any(is_rejected);
        let names = Vec::from_iter(uses.iter().map(|used| used.name.as_str())).join(", ");
        let message = format!("{validity} of node {node} {problem} ({names})");
        let condition = Condition::new(if fails { &CERTIFICATE_EXPIRED } else { &CERTIFICATE_EXPIRING }, message);
        let remedy = validity.may_be_unused.then(|| REMEDY_IF_UNUSED.to_owned());
        Some(Condition { age: now.duration_since(validity.expires_at).ok(), remedy, ..condition })
    });
    conditions.collect()
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, UNIX_EPOCH};

    use super::*;

    fn day(day: u64) -> SystemTime {
        UNIX_EPOCH + Duration::from_secs(day * 86_400)
    }

    fn for_a_year() -> Validity {
        let subject = "CN=a".to_owned();
        Validity { subject, begins_at: day(1), expires_at: day(366), is_anchor: false, may_be_unused: false }
    }

    #[test]
    fn an_expired_certificate_that_clients_may_not_need_only_warns() {
        let path = vec![Validity { may_be_unused: true, ..for_a_year() }];
        let found =
            conditions(1, &[CertificateUse { name: String::new(), peers: Peers::Applications, path }], day(370));
        assert_eq!(found[0].kind, &CERTIFICATE_EXPIRING);
    }

    #[test]
    fn a_certificate_fails_only_when_and_where_peers_reject_it() {
        for (peers, is_anchor, now, expected) in [
            (&[Peers::Applications][..], false, 100, None),
            (&[Peers::Applications], false, 360, Some(&CERTIFICATE_EXPIRING)),
            (&[Peers::Optional, Peers::Nodes], false, 370, Some(&CERTIFICATE_EXPIRED)),
            (&[Peers::Nodes], false, 0, Some(&CERTIFICATE_EXPIRED)),
            (&[Peers::Optional], false, 370, Some(&CERTIFICATE_EXPIRING)),
            (&[Peers::Nodes], true, 370, Some(&CERTIFICATE_EXPIRING)),
            (&[Peers::Applications], true, 370, Some(&CERTIFICATE_EXPIRED)),
        ] {
            let validity = Validity { is_anchor, ..for_a_year() };
            let used =
                |peers: &Peers| CertificateUse { name: String::new(), peers: *peers, path: vec![validity.clone()] };
            let found = conditions(1, &Vec::from_iter(peers.iter().map(used)), day(now));
            assert_eq!(Vec::from_iter(found.iter().map(|it| it.kind)), Vec::from_iter(expected), "{peers:?} {now}");
        }
    }
}
