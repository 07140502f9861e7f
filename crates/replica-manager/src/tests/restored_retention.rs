//! Compares retention by age in a topic that has `restore.timestamp.ms` with a model.

use std::collections::VecDeque;

use raftsman_records::{BatchBuilder, Compression};
use raftsman_types::LeaderEpoch;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::cluster::{AT, now_ms};
use super::moving_directories::broker::Broker;
use super::stale_metadata::set;
use crate::{Acks, AppendOrigin};

const DAY_MS: i64 = 86_400_000;

/// Appends a record that fills a segment.
fn append(broker: &mut Broker, age_days: i64) {
    let mut builder = BatchBuilder::new(Compression::None);
    builder.append(now_ms() - age_days * DAY_MS, None, Some(&[b'x'; 600]), &[]);
    let batch = builder.build(0, LeaderEpoch::NONE);
    broker.replicas.manager().append(AT, batch, Acks::All, AppendOrigin::Client).unwrap();
}

#[test]
fn a_record_expires_when_both_it_and_the_restore_are_older_than_the_retention() {
    for seed in 0..20 {
        let mut rng = StdRng::seed_from_u64(seed);
        let mut broker = Broker::start();
        set(&mut broker, "internal.segment.bytes", "1000");
        set(&mut broker, "retention.ms", "-1");
        let mut retention_days = i64::MAX;
        let mut restore_age_days = i64::MAX;
        let mut record_ages = VecDeque::new();
        for step in 0..30 {
            let days = rng.random_range(0..10);
            match rng.random_range(0..10) {
                0..4 => {
                    append(&mut broker, days);
                    record_ages.push_back(days);
                }
                4 | 5 => {
                    // The half day keeps the duration of the test from deciding anything.
                    set(&mut broker, "retention.ms", &(days * DAY_MS + DAY_MS / 2).to_string());
                    retention_days = days;
                }
                6 | 7 => {
                    set(&mut broker, "restore.timestamp.ms", &(now_ms() - days * DAY_MS).to_string());
                    restore_age_days = days;
                }
                8 => {
                    set(&mut broker, "restore.timestamp.ms", "-1");
                    restore_age_days = i64::MAX;
                }
                _ => broker.restart(false),
            }
            broker.settle();
            broker.replicas.manager().partition(AT).unwrap().apply_retention();
            while record_ages.pop_front_if(|age| restore_age_days.min(*age) > retention_days).is_some() {}
            let state = broker.replicas.manager().partition_state(AT).unwrap();
            let kept = state.log_end_offset - state.log_start_offset;
            assert_eq!(kept, record_ages.len() as i64, "seed {seed}, step {step}");
        }
    }
}
