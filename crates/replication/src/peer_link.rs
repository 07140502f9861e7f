//! Decides whether the link to another broker is broken, from the history of one stream's connections.

use std::time::Duration;

use raftsman_types::MonotonicTime;

/// A connection proves that the link works once it has lasted this many session timeouts. Reconnecting proves nothing:
/// a link that loses many packets, or all large ones, still completes handshakes.
const PROBATION_SESSIONS: u32 = 10;

/// Ordered from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reachability {
    Reached,
    Connecting,
    Broken,
}

#[derive(Debug, Default)]
pub struct PeerLink {
    connected_at: Option<MonotonicTime>,
    /// The first failure since a connection last passed its probation.
    failing_since: Option<MonotonicTime>,
    /// Whether a connection has failed during its probation, at least a session timeout after `failing_since`.
    has_relapsed: bool,
}

impl PeerLink {
    pub fn on_connected(&mut self, now: MonotonicTime) {
        self.connected_at = Some(now);
    }

    /// Records that this broker has closed the connection on purpose.
    pub fn on_closed(&mut self) {
        *self = PeerLink::default();
    }

    /// Records that a connection broke, or could not be established.
    pub fn on_failure(&mut self, now: MonotonicTime, session_timeout: Duration) {
        if self.is_proven(now, session_timeout) {
            self.forget_failures();
        }
        let failing_for = now.since(*self.failing_since.get_or_insert(now));
        self.has_relapsed |= self.connected_at.take().is_some() && failing_for >= session_timeout;
    }

    /// Call this when earlier failures have another explanation, such as a restart of the peer.
    pub fn forget_failures(&mut self) {
        *self = PeerLink { connected_at: self.connected_at, ..PeerLink::default() };
    }

    pub fn reachability(&self, now: MonotonicTime, session_timeout: Duration) -> Reachability {
        match (self.connected_at, self.failing_since) {
            (Some(_), _) if !self.has_relapsed || self.is_proven(now, session_timeout) => Reachability::Reached,
            (_, Some(since)) if now.since(since) >= session_timeout => Reachability::Broken,
            _ => Reachability::Connecting,
        }
    }

    fn is_proven(&self, now: MonotonicTime, session_timeout: Duration) -> bool {
        self.connected_at.is_some_and(|at| now.since(at) >= PROBATION_SESSIONS * session_timeout)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_is_broken_if_it_stays_down_or_keeps_breaking() {
        // One character per half second: connected, failure, failures explained, closed on purpose.
        for (events, expected) in [
            ("....c", "????+"),
            ("cfc...................fc", "+?++++++++++++++++++++?+"),
            ("cffffc", "+??--+"),
            ("cfc..fc....................", "+?+++---------------------+"),
            ("cfffeff", "+??-???"),
            ("cx...", "+????"),
        ] {
            let (mut link, session) = (PeerLink::default(), Duration::from_secs(1));
            let states = events.chars().zip(0..).map(|(event, step)| {
                let now = MonotonicTime::from_millis(500 * step);
                match event {
                    'c' => link.on_connected(now),
                    'f' => link.on_failure(now, session),
                    'e' => link.forget_failures(),
                    'x' => link.on_closed(),
                    _ => {}
                }
                ['+', '?', '-'][link.reachability(now, session) as usize]
            });
            assert_eq!(String::from_iter(states), expected, "{events}");
        }
    }
}
