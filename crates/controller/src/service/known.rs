//! Resolves the IP addresses of controllers and brokers, so that the connection limiter can reserve connections for
//! them.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use raftsman_env::time::{Instant, timeout};
use raftsman_net::ControllerLimiter;
use raftsman_net::tick::sleep_until_tick;

use crate::raft::Quorum;

/// How often to look for new nodes.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How often host names are resolved again. This is needed because a container's IP address may change.
const RESOLVE_EVERY: Duration = Duration::from_secs(30);
/// The timeout for resolving one host name, after which the next name is tried.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(2);

/// Keeps `limiter` up to date with the IP addresses of all controllers and registered brokers.
pub(crate) async fn track_member_addresses(quorum: Arc<Quorum>, limiter: Arc<ControllerLimiter>) {
    let mut addresses = Addresses::new();
    loop {
        let hosts = quorum.node.hosts();
        addresses.retain(|host, _| hosts.contains(host));
        resolve(&hosts, &mut addresses, |known| limiter.know(known.values().flatten().copied())).await;
        let resolved_at = Instant::now();
        while resolved_at.elapsed() < RESOLVE_EVERY && quorum.node.hosts() == hosts {
            sleep_until_tick(LOOK_EVERY).await;
        }
    }
}

type Addresses = BTreeMap<String, Vec<IpAddr>>;

/// Resolves `hosts` into `addresses`, and calls `tell` as results arrive. IP literals come first, then host names one
/// at a time. A name that cannot be resolved keeps its previous addresses.
async fn resolve(hosts: &BTreeSet<String>, addresses: &mut Addresses, mut tell: impl FnMut(&Addresses)) {
    let (literal, names): (Vec<&String>, Vec<&String>) = hosts.iter().partition(|host| host.parse::<IpAddr>().is_ok());
    addresses.extend(literal.into_iter().filter_map(|host| Some((host.clone(), vec![host.parse().ok()?]))));
    tell(addresses);
    for name in names {
        let found = timeout(RESOLVE_TIMEOUT, raftsman_net::resolve(name)).await;
        if let Ok(Ok(all)) = found {
            addresses.insert(name.clone(), all);
            tell(addresses);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn addresses_are_taken_as_they_are_names_resolved_and_the_unknown_kept() {
        // This name exceeds the length limit of DNS, so resolving it fails without a network request.
        let unknown = "no".repeat(200);
        let hosts = ["192.0.2.7".to_owned(), "localhost".to_owned(), unknown.clone()].into();
        let old: IpAddr = [192, 0, 2, 9].into();
        let mut addresses = Addresses::from([(unknown.clone(), vec![old])]);
        let mut told = Vec::new();
        resolve(&hosts, &mut addresses, |known| told.push(known.len())).await;
        assert_eq!(addresses["192.0.2.7"], [IpAddr::from([192, 0, 2, 7])]);
        assert!(addresses["localhost"].iter().any(IpAddr::is_loopback), "{addresses:?}");
        assert_eq!((&addresses[&unknown], addresses.len()), (&vec![old], 3));
        assert_eq!(told, [2, 3], "what needs no resolver waits for none");
    }
}
