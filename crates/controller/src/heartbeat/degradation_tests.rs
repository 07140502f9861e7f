use std::sync::Arc;

use raftsman_metadata::{BrokerState, MetadataImage, MetadataRecord, StaticSettings, features};
use raftsman_types::{BrokerEpoch, BrokerId, MonotonicTime};

use super::tests::broker;
use super::{Degradation, DegradationEffect, Delays};
use crate::decide::{BrokerReference, Fitness};

/// Returns the delays that a broker reports, given the broker id and the time in milliseconds.
type Reports = fn(i32, u64) -> Delays;

fn disk(flush_ms: u32) -> Delays {
    Delays { flush_ms: Some(flush_ms), scheduling_ms: Some(1) }
}

fn when(condition: bool, delays: Delays) -> Delays {
    if condition { delays } else { disk(2) }
}

struct Cluster {
    image: MetadataImage,
    file: StaticSettings,
    degradation: Degradation,
    now_ms: u64,
}

impl Cluster {
    fn of(brokers: i32) -> Cluster {
        let mut image = MetadataImage::default();
        image.features.insert(features::RAFTSMAN_METADATA_VERSION.into(), 5);
        image.brokers.extend((1..=brokers).map(|id| (BrokerId(id), broker(id, 1, BrokerState::Unfenced))));
        Cluster { image, file: StaticSettings::new(), degradation: Degradation::default(), now_ms: 0 }
    }

    /// Sends heartbeats every 200 ms until second `until_s`, and applies the resulting effects to the image. Returns
    /// one line per effect, which starts with the time in seconds.
    fn run(&mut self, until_s: u64, reports: Reports) -> Vec<String> {
        let mut log = Vec::new();
        while self.now_ms < until_s * 1000 {
            let now = MonotonicTime::from_millis(self.now_ms);
            for id in Vec::from_iter(self.image.brokers.keys().copied()) {
                let sender = BrokerReference { broker: id, broker_epoch: BrokerEpoch(1) };
                let delays = reports(id.0, self.now_ms);
                if !self.degradation.heartbeat(now, &self.image, &self.file, sender, delays) {
                    continue;
                }
                for effect in self.degradation.judge(now, &self.image, &self.file, &Fitness::default()) {
                    log.push(format!("{}: {}", self.now_ms / 1000, self.commit(now, effect)));
                }
            }
            self.now_ms += 200;
        }
        log
    }

    fn commit(&mut self, now: MonotonicTime, effect: DegradationEffect) -> String {
        let (broker, demotion, text) = match effect {
            DegradationEffect::Demote(BrokerReference { broker, .. }, demotion) => {
                let cause = demotion.cause.name();
                (broker, Some(demotion), format!("demote {broker} {cause} {}s", demotion.quiet_period_ms / 1000))
            }
            DegradationEffect::Restore(broker) => (broker, None, format!("restore {broker}")),
            DegradationEffect::Tolerate(broker, _, reason) => return format!("tolerate {broker}: {reason}"),
        };
        let before = self.image.clone();
        self.image.replay_record(&MetadataRecord::SetDemotion { broker, demotion });
        self.degradation.observe(now, &before, &self.image);
        text
    }
}

#[test]
fn only_a_broker_that_stays_much_slower_than_its_peers_is_demoted() {
    const STARVED: Delays = Delays { flush_ms: Some(300), scheduling_ms: Some(200) };
    const IDLE: Delays = Delays { flush_ms: None, scheduling_ms: Some(1) };
    let cases: [(&str, i32, Reports, &[&str]); 16] = [
        ("a slow disk", 3, |id, _| when(id == 2, disk(300)), &["3: demote 2 disk 10s"]),
        ("a slow CPU also lengthens flushes", 3, |id, _| when(id == 2, STARVED), &["3: demote 2 cpu 10s"]),
        ("below the threshold", 3, |id, _| when(id == 2, disk(99)), &[]),
        ("all are slow", 3, |_, _| STARVED, &[]),
        ("two of three are slow", 3, |id, _| when(id > 1, disk(300)), &[]),
        ("less than five times the peers", 3, |id, _| disk(if id == 2 { 300 } else { 61 }), &[]),
        ("one peer is no majority", 2, |id, _| when(id == 2, disk(300)), &[]),
        ("the peers do not flush", 3, |id, _| if id == 2 { disk(300) } else { IDLE }, &[]),
        ("the peers run an older release", 3, |id, _| if id == 2 { STARVED } else { Delays::default() }, &[]),
        ("hiccups of two seconds", 3, |id, ms| when(id == 2 && ms % 4000 < 2000, disk(900)), &[]),
        ("one long flush in each second", 3, |id, ms| when(id == 2 && ms % 1000 == 0, disk(900)), &[]),
        ("the slow one changes", 3, |id, ms| when(ms / 2000 % 3 + 1 == id as u64, STARVED), &[]),
        ("peers are slow every other second", 3, |id, ms| when(id == 2 || ms / 1000 % 2 == 0, disk(300)), &[]),
        (
            "a flush every other second",
            3,
            |id, ms| if ms % 2000 == 400 { when(id == 2, disk(300)) } else { IDLE },
            &["5: demote 2 disk 10s"],
        ),
        (
            "it recovers",
            3,
            |id, ms| when(id == 2 && ms < 20_000, disk(300)),
            &["3: demote 2 disk 10s", "30: restore 2"],
        ),
        (
            "the others become as slow",
            3,
            |id, ms| when(id == 2 || ms > 20_000, disk(300)),
            &["3: demote 2 disk 10s", "30: restore 2"],
        ),
    ];
    for (name, brokers, reports, expected) in cases {
        assert_eq!(Cluster::of(brokers).run(60, reports), expected, "{name}");
    }
}

#[test]
fn a_demoted_broker_that_has_recovered_makes_way_for_a_slow_one() {
    let log = Cluster::of(3).run(13, |id, ms| when(id == if ms < 5000 { 2 } else { 3 }, disk(300)));
    let effects = Vec::from_iter(log.iter().filter_map(|line| Some(line.split_once(": ")?.1)));
    assert_eq!(effects[..2], ["demote 2 disk 10s", "restore 2"]);
    assert_eq!(effects.last(), Some(&"demote 3 disk 10s"));
}

#[test]
fn a_broker_just_below_the_threshold_has_not_recovered() {
    let reports: Reports = |id, ms| when(id == 2, disk(if ms < 5000 { 110 } else { 90 }));
    assert_eq!(Cluster::of(3).run(60, reports), ["3: demote 2 disk 10s"]);
}

#[test]
fn the_quiet_period_doubles_with_each_relapse_also_under_another_controller() {
    let mut cluster = Cluster::of(3);
    let mut quiet_periods = Vec::new();
    for pause_s in [700, 700, 700, 700, 700, 700, 700, 4400, 700] {
        let start_s = cluster.now_ms / 1000;
        let log = cluster.run(start_s + 5, |id, _| when(id == 2, disk(300)));
        quiet_periods.extend(log.iter().filter_map(|line| Some(line.rsplit_once(' ')?.1.to_owned())));
        cluster.degradation.forget_measurements();
        assert_eq!(cluster.run(start_s + pause_s, |_, _| disk(2)).len(), 1);
    }
    assert_eq!(quiet_periods, ["10s", "20s", "40s", "80s", "160s", "320s", "640s", "640s", "10s"]);
}

#[test]
fn one_broker_or_one_rack_is_demoted_at_a_time() {
    let reports: Reports = |id, _| when(id <= 2, disk(300 * id.unsigned_abs()));
    let other = "4: tolerate 1: another broker is demoted, and only one broker or rack is demoted at a time";
    assert_eq!(Cluster::of(6).run(60, reports), ["3: demote 2 disk 10s", other]);
    let mut cluster = Cluster::of(6);
    for id in 1..=6 {
        let registration = cluster.image.brokers.get_mut(&BrokerId(id)).unwrap();
        Arc::make_mut(registration).rack = Some(((id + 1) / 2).to_string().into());
    }
    assert_eq!(cluster.run(60, reports), ["3: demote 2 disk 10s", "4: demote 1 disk 10s"]);
}

#[test]
fn a_slow_broker_that_may_not_be_demoted_is_reported_once() {
    let reports: Reports = |id, _| when(id == 2, disk(300));
    let mut cluster = Cluster::of(3);
    cluster.image.features.insert(features::RAFTSMAN_METADATA_VERSION.into(), 3);
    assert_eq!(cluster.run(60, reports), ["3: tolerate 2: demotion needs raftsman.metadata.version=4"]);

    let mut cluster = Cluster::of(3);
    assert_eq!(cluster.run(10, reports), ["3: demote 2 disk 10s"]);
    cluster.file.insert("broker.demotion.enable".to_owned(), "false".to_owned());
    assert_eq!(cluster.run(60, reports), ["10: restore 2", "11: tolerate 2: broker.demotion.enable is false"]);
}

#[test]
fn a_broker_that_is_fenced_repeatedly_is_demoted_until_that_ends() {
    const PAUSED: Delays = Delays { flush_ms: None, scheduling_ms: Some(1500) };
    // These brokers report each pause just before they are unfenced. Their other heartbeats are on time.
    let run = |paused: &[i32], until_s: u64| {
        let (mut cluster, mut log) = (Cluster::of(3), Vec::new());
        for second in 0..until_s {
            let state = if second % 2 == 0 { BrokerState::Fenced } else { BrokerState::Unfenced };
            let before = cluster.image.clone();
            cluster.image.brokers.extend(paused.iter().map(|id| (BrokerId(*id), broker(*id, 1, state))));
            cluster.degradation.observe(MonotonicTime::from_millis(cluster.now_ms), &before, &cluster.image);
            log.extend(cluster.run(second + 1, |id, ms| when(id > 1 && ms % 2000 == 800, PAUSED)));
        }
        [log, cluster.run(100, |_, _| disk(2))].concat()
    };
    assert_eq!(run(&[2], 40), ["5: demote 2 cpu 10s", "49: restore 2"]);
    assert_eq!(run(&[1], 6), ["5: demote 1 flapping 10s", "16: restore 1"], "broker 1 reports no pauses");
    assert_eq!(run(&[2], 4), [""; 0], "two pauses are a hiccup");
    assert_eq!(run(&[2, 3], 40), [""; 0], "most brokers have pauses");
}
