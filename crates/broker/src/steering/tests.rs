use std::time::Duration;

use raftsman_env::time::Instant;
use raftsman_metadata::BrokerState::{self, Fenced, Unfenced};
use raftsman_metadata::MetadataImage;
use raftsman_types::BrokerId;

use super::Leadership::{self, Confirmed, Lost, Sole};
use super::PeerTable;
use super::libraries::{LIBRDKAFKA, Library, RAFTSMAN, UNKNOWN};
use super::rules::Steering::{Close, Delay, Serve, ServeAndClose};
use super::rules::{Client, Occasion, Prompt, Steering, Usage, prompt, steer};
use crate::api::tests::broker;

const FAILED: BrokerId = BrokerId(2);

/// A client that has connected at 0 ms.
struct Scene {
    start: Instant,
    peers: PeerTable,
}

impl Scene {
    fn new() -> Scene {
        Scene { start: Instant::now(), peers: PeerTable::default() }
    }

    fn at(&self, ms: u64) -> Instant {
        self.start + Duration::from_millis(ms)
    }

    fn steer(&self, library: &'static Library, occasion: Occasion<'_>, ms: u64) -> Steering {
        steer(Client { library, connected_at: self.start }, occasion, &self.peers, self.at(ms))
    }

    fn change_state(&mut self, before: BrokerState, after: BrokerState, ms: u64) {
        self.peers.on_metadata(&image(4, before), &image(4, after), self.at(ms));
    }
}

fn image(brokers: i32, state: BrokerState) -> MetadataImage {
    let mut image = MetadataImage::default();
    for id in 1..=brokers {
        image.brokers.insert(BrokerId(id), broker(id, if id == FAILED.0 { state } else { Unfenced }, &[]));
    }
    image
}

#[test]
fn only_clients_that_the_broker_cannot_serve_are_redirected() {
    let none = Leadership::None;
    for (case, requested, all, expected) in [
        ("an isolated leader", Lost, Lost, ServeAndClose),
        ("an admin client of an isolated leader", none, Lost, ServeAndClose),
        ("an isolated follower", none, none, ServeAndClose),
        ("an unreplicated topic on an isolated leader", Sole, Lost, Serve),
        ("both kinds of topic on an isolated leader", Sole.max(Lost), Lost, ServeAndClose),
        ("a quorum outage", none, Confirmed, Serve),
        ("a quorum outage with unreplicated topics", none, Sole, Serve),
        ("a quorum outage and a failed follower", Confirmed.max(Lost), Confirmed, Serve),
        ("an isolated rack with all replicas of another topic", Lost, Confirmed, ServeAndClose),
    ] {
        let (mut scene, lookup) = (Scene::new(), Occasion::Metadata(requested));
        assert_eq!(scene.steer(&UNKNOWN, lookup, 1000), Serve, "{case}, with a controller");
        scene.peers.set_isolation(Some(all), scene.start);
        assert_eq!(scene.steer(&UNKNOWN, lookup, 1000), expected, "{case}");
        assert_eq!([scene.steer(&UNKNOWN, lookup, 999), scene.steer(&RAFTSMAN, lookup, 1000)], [Serve; 2], "{case}");
    }
}

#[test]
fn a_request_is_given_up_after_it_has_waited_for_a_second_in_isolation() {
    let mut scene = Scene::new();
    let [early, late] = [0, 2500].map(|ms| Occasion::Waiting { since: scene.at(ms) });
    for (leadership, ms) in [(Confirmed, 1000), (Lost, 2000), (Leadership::None, 2400)] {
        scene.peers.set_isolation(Some(leadership), scene.at(ms));
        assert_eq!(scene.steer(&UNKNOWN, early, ms), if ms < 2000 { Serve } else { Delay(scene.at(3000)) });
    }
    assert_eq!([early, late].map(|it| scene.steer(&UNKNOWN, it, 3000)), [Close, Delay(scene.at(3500))]);
    scene.peers.set_isolation(None, scene.at(3200));
    assert_eq!(scene.steer(&UNKNOWN, late, 3500), Serve);
}

#[test]
fn a_refresh_waits_for_a_new_leader_only_if_the_old_one_may_have_failed() {
    let mut scene = Scene::new();
    let asked_at = scene.at(2000);
    let refresh = |other_leaders, have_changed| Occasion::Refresh { asked_at, other_leaders, have_changed };
    assert_eq!(scene.steer(&LIBRDKAFKA, refresh(&[], false), 2000), Serve);
    assert_eq!(scene.steer(&UNKNOWN, refresh(&[FAILED], false), 2000), Serve);
    assert_eq!(scene.steer(&LIBRDKAFKA, refresh(&[FAILED], false), 2000), Delay(scene.at(2040)));
    assert_eq!(scene.steer(&LIBRDKAFKA, refresh(&[FAILED], false), 2040), Serve);
    scene.peers.on_disconnected(FAILED, scene.at(2030));
    assert_eq!(scene.steer(&LIBRDKAFKA, refresh(&[BrokerId(3), FAILED], true), 2040), Delay(scene.at(2600)));
    assert_eq!(scene.steer(&LIBRDKAFKA, refresh(&[BrokerId(3)], true), 2035), Serve);
    assert_eq!(scene.steer(&LIBRDKAFKA, refresh(&[FAILED], false), 2600), Serve);
}

#[test]
fn a_silent_failure_closes_the_connections_whose_clients_can_and_must_refresh() {
    let mut scene = Scene::new();
    scene.change_state(Unfenced, Fenced, 1000);
    let (before, after) = (Some(scene.at(5999)), Some(scene.at(6000)));
    let stale = Usage { refreshed_at: before, used_at: before, may_duplicate: false };
    let failure = |spares_quiet, usage| Occasion::Failure(Prompt { broker: FAILED, spares_quiet }, usage);
    assert_eq!(scene.steer(&LIBRDKAFKA, failure(false, stale), 7000), Serve, "the broker has not been probed");
    let (_, fencing) = scene.peers.unprobed()[0];
    scene.peers.on_probe(FAILED, fencing, true);
    for (case, kind, occasion, expected) in [
        ("stale metadata", &LIBRDKAFKA, failure(false, stale), ServeAndClose),
        ("another library", &UNKNOWN, failure(false, stale), Serve),
        ("current metadata", &LIBRDKAFKA, failure(false, Usage { refreshed_at: after, ..stale }), Serve),
        ("no idempotence", &LIBRDKAFKA, failure(false, Usage { may_duplicate: true, ..stale }), Serve),
        ("a coordinator's connection", &LIBRDKAFKA, failure(false, Usage { used_at: None, ..stale }), Serve),
        ("quiet at a second broker", &LIBRDKAFKA, failure(true, stale), Serve),
        ("busy at a second broker", &LIBRDKAFKA, failure(true, Usage { used_at: after, ..stale }), ServeAndClose),
    ] {
        assert_eq!(scene.steer(kind, occasion, 7000), expected, "{case}");
    }
    scene.change_state(Fenced, Unfenced, 7000);
    assert_eq!(scene.peers.last_return(), Some(scene.at(7000)));
    scene.change_state(Unfenced, Fenced, 7100);
    scene.peers.on_probe(FAILED, fencing, true);
    assert_eq!(scene.steer(&LIBRDKAFKA, failure(false, stale), 7200), Serve, "the probe was for the earlier failure");
}

#[test]
fn brokers_prompt_in_two_halves() {
    let plan = |brokers, id| prompt(&image(brokers, Fenced), BrokerId(id), FAILED);
    let plans = [(4, 1), (4, 2), (4, 3), (4, 4), (2, 1)].map(|(brokers, id)| plan(brokers, id));
    let plans = plans.map(|it| it.map(|(delay, prompt)| (delay.as_secs(), prompt.spares_quiet)));
    assert_eq!(plans, [Some((6, false)), None, Some((8, true)), Some((6, false)), None]);
}

#[test]
fn a_suspected_request_is_closed_or_delayed_only_if_that_is_harmless() {
    use raftsman_coordinator::runtime::Suspicion::{OvertakenByAnyClient, OvertakenBySameClient, PredatesLoad};
    let scene = Scene::new();
    let (since, wait) = (scene.at(1000), Delay(scene.at(1250)));
    for (suspicion, is_from_outside, expected) in [
        (OvertakenBySameClient, false, [Close, Close, Serve]),
        (PredatesLoad, false, [Close, Close, Serve]),
        (PredatesLoad, true, [Close, wait, Serve]),
        (OvertakenByAnyClient, false, [wait, wait, Serve]),
        (OvertakenByAnyClient, true, [wait, wait, Serve]),
    ] {
        let suspect = super::rules::Suspect { suspicion, since, is_from_outside, is_closed: false, waited_at: None };
        let steer =
            |suspect, ms| [&RAFTSMAN, &LIBRDKAFKA, &UNKNOWN].map(|it| scene.steer(it, Occasion::Late(suspect), ms));
        let without_wait = expected.map(|it| if it == wait { Serve } else { it });
        assert_eq!([steer(suspect, 1000), steer(suspect, 1250)], [expected, without_wait], "{suspect:?}");
        assert_eq!(steer(super::rules::Suspect { waited_at: Some(scene.start), ..suspect }, 1000), without_wait);
        assert_eq!(steer(super::rules::Suspect { is_closed: true, ..suspect }, 1000), [Close; 3]);
    }
}
