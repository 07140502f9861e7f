//! Rate-limits failed authentication. The limit is per address, not per user name, so that an
//! unauthenticated client cannot lock a user out.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use raftsman_env::time::Instant;

/// Wrong passwords that an address may try at once.
const BURST: u32 = 5;
/// After those, it may try one in this time.
const INTERVAL: Duration = Duration::from_secs(5);
/// Further addresses share one limit.
const MAX_ADDRESSES: usize = 4096;

/// For each address, the time at which its failures are forgotten.
#[derive(Default)]
pub(super) struct Attempts(HashMap<Option<IpAddr>, Instant>);

/// An attempt that counts as a failure unless it is [forgiven](Attempts::forgive).
#[derive(Debug)]
pub(super) struct Attempt(Option<IpAddr>);

impl Attempts {
    /// Counts an attempt before its password is checked, so that concurrent ones are limited too.
    ///
    /// # Errors
    /// How long the address has to wait.
    pub fn begin(&mut self, address: Option<IpAddr>, now: Instant) -> Result<Attempt, Duration> {
        if self.0.len() >= MAX_ADDRESSES {
            self.0.retain(|_, forgotten| *forgotten > now);
        }
        let has_space = self.0.len() < MAX_ADDRESSES;
        let key = address.map(network).filter(|key| has_space || self.0.contains_key(&Some(*key)));
        let forgotten = self.0.entry(key).or_insert(now);
        let next = now.max(*forgotten) + INTERVAL;
        let wait = next.saturating_duration_since(now + INTERVAL * BURST);
        if !wait.is_zero() {
            return Err(wait);
        }
        *forgotten = next;
        Ok(Attempt(key))
    }

    /// Takes back an attempt that has succeeded. Earlier failures still count.
    pub fn forgive(&mut self, attempt: &Attempt) {
        if let Some(forgotten) = self.0.get_mut(&attempt.0) {
            *forgotten = forgotten.checked_sub(INTERVAL).unwrap_or(*forgotten);
        }
    }
}

/// One machine usually has a whole /64 of IPv6.
fn network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        v4 => v4,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_failures_use_up_the_attempts_of_an_address() {
        let (mut attempts, now) = (Attempts::default(), Instant::now());
        let at = |text: &str| text.parse().ok();
        for host in 0..BURST {
            let right = attempts.begin(at("fd00::1"), now).unwrap();
            attempts.forgive(&right);
            attempts.begin(at(&format!("fd00::{host}")), now).unwrap();
        }
        assert_eq!(attempts.begin(at("fd00::ff"), now).unwrap_err(), INTERVAL);
        assert!(attempts.begin(at("fd01::1"), now).is_ok());
        assert!(attempts.begin(at("fd00::1"), now + INTERVAL).is_ok());
        assert!(attempts.begin(at("fd00::1"), now + INTERVAL).is_err());
    }

    #[test]
    fn addresses_beyond_the_limit_share_their_attempts() {
        let (mut attempts, now) = (Attempts::default(), Instant::now());
        let addresses = (0..MAX_ADDRESSES as u32 + 100).map(|bits| IpAddr::V4(bits.into()));
        let taken = addresses.filter(|address| attempts.begin(Some(*address), now).is_ok()).count();
        assert_eq!((taken, attempts.0.len()), (MAX_ADDRESSES + BURST as usize, MAX_ADDRESSES + 1));
    }
}
