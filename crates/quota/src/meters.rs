//! All meters of a node.
//!
//! Under a default quota each new name gets a meter, and clients choose their ids freely. So the
//! number of meters is limited. A meter that still matters is never dropped, because that would
//! forgive its usage. Names beyond the limit share a meter instead.

use core::net::IpAddr;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use raftsman_metadata::{MetadataImage, QuotaKind};
use raftsman_types::{Caller, LogLimiter, MonotonicTime};

use crate::meter::{Meter, Quota, Throttled};
use crate::precedence::{self, Match, Subject};
use crate::rate::Window;

/// The limit of each [`Table`], besides meters of entities without a default.
const MAX_METERS: usize = 10_000;
/// How long an unused meter is kept for its metrics, while there is space.
const KEPT: Duration = Duration::from_secs(3600);
/// The least time between two searches for unused meters in a full table, and in another.
const SWEEP_WHEN_FULL: Duration = Duration::from_secs(1);
const SWEEP: Duration = Duration::from_secs(60);
/// The most meters that metrics show.
const MAX_SHOWN: usize = 100;
/// Stands for the names for which there was no space.
const OTHERS: &str = "<others>";
/// One line per second, averaged over the default quota window.
const LOG_LIMITER: LogLimiter = LogLimiter::new(11, Duration::from_secs(11));

#[derive(Debug)]
pub struct Meters {
    window: Window,
    tables: Mutex<BTreeMap<QuotaKind, Tables>>,
    log_lines: Mutex<LogLimiter>,
}

/// The meters of one kind. Client ids have their own table, so that invented ones leave space for
/// users.
#[derive(Debug, Default)]
struct Tables {
    with_client_id: Table,
    other: Table,
}

#[derive(Debug, Default)]
struct Table {
    meters: BTreeMap<Subject, Arc<Mutex<Meter>>>,
    swept: MonotonicTime,
}

impl Meters {
    pub fn new(window: Window) -> Meters {
        Meters { window, tables: Mutex::default(), log_lines: Mutex::new(LOG_LIMITER) }
    }

    /// The quota of this kind that applies to a caller. Usage outlasts a change of the limit.
    pub fn of_caller(
        &self,
        image: &MetadataImage,
        now: MonotonicTime,
        kind: QuotaKind,
        caller: &Caller,
    ) -> Option<Quota> {
        precedence::of_caller(image, kind, caller).map(|found| self.quota(now, kind, found))
    }

    /// The quota on new connections that applies to an address.
    pub fn of_address(&self, image: &MetadataImage, now: MonotonicTime, address: IpAddr) -> Option<Quota> {
        precedence::of_address(image, address).map(|found| self.quota(now, QuotaKind::Connections, found))
    }

    /// Counts a pause for the metrics. Returns the figures if it should be logged: these clients
    /// were not throttled lately, and few others have been logged.
    pub fn count_pause(&self, now: MonotonicTime, quota: &Quota, pause: Duration) -> Option<Throttled> {
        let begun = quota.count_pause(now, pause)?;
        self.log_lines.lock().admit(now).map(|_| begun)
    }

    /// The meters that were throttled last, within the past hour.
    pub fn throttled(&self, now: MonotonicTime) -> Vec<Throttled> {
        let tables = self.tables.lock();
        let meters = tables.values().flat_map(Tables::meters);
        let is_shown = |throttled: &Throttled| throttled.count > 0 && now.since(throttled.until) < KEPT;
        let mut shown: Vec<_> = meters.map(|meter| meter.lock().throttled.clone()).filter(is_shown).collect();
        drop(tables);
        shown.sort_by_key(|throttled| Reverse(throttled.until));
        shown.truncate(MAX_SHOWN);
        shown
    }

    fn quota(&self, now: MonotonicTime, kind: QuotaKind, found: Match) -> Quota {
        let Match { limit, mut subject, is_default } = found;
        let mut tables = self.tables.lock();
        let Tables { with_client_id, other } = tables.entry(kind).or_default();
        let others = |name: Option<Arc<str>>| name.map(|_| Arc::from(OTHERS));
        let has_client_id = subject.client_id.as_deref().is_some_and(|id| id != OTHERS);
        let table = if has_client_id && (with_client_id.has_space(now, &subject) || !is_default) {
            with_client_id
        } else {
            // The further client ids of one user do not share a meter with those of another.
            subject.client_id = others(subject.client_id);
            if !other.has_space(now, &subject) && is_default {
                (subject.user, subject.address) = (others(subject.user), others(subject.address));
            }
            other
        };
        let new = |subject: &Subject| Arc::new(Mutex::new(Meter::new(kind, subject.clone(), now)));
        let meter = table.meters.entry(subject).or_insert_with_key(new).clone();
        meter.lock().set_limit(limit);
        Quota { limit, window: self.window, meter }
    }
}

impl Tables {
    fn meters(&self) -> impl Iterator<Item = &Arc<Mutex<Meter>>> {
        self.with_client_id.meters.values().chain(self.other.meters.values())
    }
}

impl Table {
    /// Whether the subject has a meter or can get one. Drops unused meters from time to time.
    fn has_space(&mut self, now: MonotonicTime, subject: &Subject) -> bool {
        let is_full = self.meters.len() >= MAX_METERS;
        let (interval, kept) = if is_full { (SWEEP_WHEN_FULL, Duration::ZERO) } else { (SWEEP, KEPT) };
        if now.since(self.swept) >= interval {
            self.swept = now;
            self.meters.retain(|_, meter| Arc::strong_count(meter) > 1 || now < meter.lock().matters_until + kept);
        }
        self.meters.len() < MAX_METERS || self.meters.contains_key(subject)
    }
}

#[cfg(test)]
mod tests {
    use raftsman_metadata::QuotaEntity;
    use raftsman_types::Principal;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// A node on which each pair of user and client id may produce 100 bytes per second.
    struct Node {
        meters: Meters,
        image: MetadataImage,
        now: MonotonicTime,
    }

    impl Node {
        fn new() -> Node {
            let (meters, image) = (Meters::new(Window::default()), MetadataImage::default());
            let mut node = Node { meters, image, now: MonotonicTime::default() };
            node.set(&[("user", None), ("client-id", None)], 100.0);
            node
        }

        fn set(&mut self, parts: &[(&str, Option<&str>)], limit: f64) {
            let entity = QuotaEntity::from_parts(parts.iter().copied()).unwrap();
            self.image.quotas.insert((entity, QuotaKind::Produce), limit);
        }

        fn quota(&self, user: &str, client_id: &str) -> Quota {
            let caller = Caller { client_id: Some(client_id.into()), ..Caller::of(Principal::User(user.into())) };
            self.meters.of_caller(&self.image, self.now, QuotaKind::Produce, &caller).unwrap()
        }

        /// The pause in seconds.
        fn produce(&self, user: &str, client_id: &str, bytes: f64) -> u64 {
            self.quota(user, client_id).charge(self.now, bytes).as_secs()
        }

        fn len(&self) -> usize {
            self.meters.tables.lock().values().flat_map(Tables::meters).count()
        }
    }

    #[test]
    fn clients_share_a_meter_by_the_fields_of_their_entity_and_keep_it_when_the_limit_changes() {
        let mut node = Node::new();
        node.set(&[("user", Some("bob"))], 100.0);
        let pauses = [("ann", "a"), ("ann", "b"), ("ann", "a"), ("bob", "a"), ("bob", "b")]
            .map(|(user, client_id)| node.produce(user, client_id, 1000.0));
        assert_eq!(pauses, [0, 0, 10, 0, 10]);
        node.set(&[("user", Some("bob"))], 125.0);
        assert_eq!(node.produce("bob", "c", 0.0), 6);
        node.set(&[("user", Some("bob"))], 125.0 / 64.0);
        assert_eq!(node.produce("bob", "c", 0.0), 6, "a lower limit does not apply to the past");
    }

    #[test]
    fn invented_client_ids_neither_escape_nor_slow_down_others() {
        let mut node = Node::new();
        node.set(&[("user", Some("eve")), ("client-id", Some("named"))], 100.0);
        assert_eq!(node.produce("eve", "first", 2000.0), 10);
        let pauses: Vec<u64> = (0..MAX_METERS + 1).map(|id| node.produce("eve", &id.to_string(), 1000.0)).collect();
        assert_eq!(pauses[MAX_METERS - 2..], [0, 0, 10]);
        assert_eq!(node.len(), MAX_METERS + 1);
        node.now = node.now + 2 * SECOND;
        assert_eq!(node.produce("eve", "first", 0.0), 10, "its usage is not forgotten");
        assert_eq!((node.produce("ann", "new", 1000.0), node.produce("eve", "named", 1000.0)), (0, 0));
        node.now = node.now + 11 * SECOND;
        assert_eq!(node.produce("eve", "later", 1000.0), 0);
        assert!(node.len() <= 4, "{} meters", node.len());
    }

    #[test]
    fn a_second_kind_of_quota_takes_no_space_from_the_first() {
        let mut node = Node::new();
        node.image.quotas.insert((QuotaEntity::from_parts([("client-id", None)]).unwrap(), QuotaKind::Fetch), 1.0);
        for id in (0..MAX_METERS).map(|id| id.to_string()) {
            let caller = Caller::of(Principal::anonymous()).with_client_id(Some(&id));
            node.meters.of_caller(&node.image, node.now, QuotaKind::Fetch, &caller).unwrap();
            assert_eq!(node.produce("ann", &id, 1000.0), 0, "{id}");
        }
    }

    #[test]
    fn the_number_of_meters_is_limited_with_any_number_of_users() {
        let node = Node::new();
        for user in 0..3 * MAX_METERS {
            node.produce(&user.to_string(), "app", 1.0);
        }
        assert_eq!(node.len(), 2 * MAX_METERS + 1);
    }

    #[test]
    fn a_meter_expires_after_an_idle_hour_unless_a_connection_has_it() {
        let mut node = Node::new();
        let _held = node.quota("ann", "connected");
        node.produce("ann", "gone", 1.0);
        for (later, expected) in [(KEPT - SECOND, 2), (SWEEP, 1)] {
            node.now = node.now + later;
            node.quota("ann", "connected");
            assert_eq!(node.len(), expected);
        }
    }

    #[test]
    fn beginnings_are_logged_at_a_limited_rate_and_metrics_show_the_latest() {
        let mut node = Node::new();
        let is_logged =
            |node: &Node, id: &str| node.meters.count_pause(node.now, &node.quota("ann", id), SECOND).is_some();
        assert_eq!([is_logged(&node, "app"), is_logged(&node, "app")], [true, false]);
        assert_eq!((0..200).filter(|id| is_logged(&node, &id.to_string())).count(), 10);
        node.now = node.now + 61 * SECOND;
        assert!(is_logged(&node, "app"));
        let shown = node.meters.throttled(node.now);
        assert_eq!((shown.len(), shown[0].count, shown[0].time), (MAX_SHOWN, 3, 3 * SECOND));
        assert_eq!(node.meters.throttled(node.now + KEPT + SECOND), []);
    }
}
