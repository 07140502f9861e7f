//! Tracks when this controller last recovered from a long time without a leader.

use std::time::Duration;

use tokio::time::Instant;

/// A normal election finishes sooner.
const MIN_OUTAGE: Duration = Duration::from_secs(3);

/// An outage is a gap between contacts, so startup and a pause of the process count as well.
#[derive(Debug, Default)]
pub(crate) struct Outages {
    /// The first and the latest contact since the last outage.
    contacts: Option<(Instant, Instant)>,
}

impl Outages {
    /// Must be called about once a second while the controller has a leader.
    pub fn record_contact(&mut self, now: Instant) {
        self.contacts = Some((self.recovered_at(now).unwrap_or(now), now));
    }

    /// Returns `None` during an outage.
    pub fn recovered_at(&self, now: Instant) -> Option<Instant> {
        self.contacts.filter(|(_, latest)| now.duration_since(*latest) < MIN_OUTAGE).map(|(first, _)| first)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_gap_is_an_outage() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        for (contacts, now, expected) in
            [(&[][..], 0, None), (&[1, 2, 4], 6, Some(1)), (&[1, 2], 5, None), (&[1, 2, 5, 6], 6, Some(5))]
        {
            let mut outages = Outages::default();
            contacts.iter().for_each(|seconds| outages.record_contact(at(*seconds)));
            assert_eq!(outages.recovered_at(at(now)), expected.map(at), "{contacts:?}");
        }
    }
}
