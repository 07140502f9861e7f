//! The queue in the model of a migration. After a promotion, exactly its reminders must be unfinished.

use rand::RngExt;
use rand::rngs::StdRng;

use crate::links::rig::{Side, at, reset_command};
use crate::links::streams::share;
use crate::queues::rig::{LATER_MS, configure_group, job, submit};

pub const JOBS: &str = "jobs";
const GROUP: &str = "workers";
/// A group that has settings in the source, but has never had a worker there.
const UNSTARTED: &str = "unstarted";

#[derive(Default)]
pub struct LinkedQueue {
    end: i64,
    /// The offsets of the jobs that are not due yet.
    reminders: Vec<i64>,
    backoff_ms: u32,
}

impl LinkedQueue {
    /// Submits reminders and due jobs, runs the due ones, and changes a setting.
    pub fn work(&mut self, source: &Side, random: &mut StdRng) {
        let delays = [random.random(), true, random.random(), false].map(|waits| if waits { LATER_MS } else { 0 });
        submit(source, delays.map(job));
        let mut due = Vec::new();
        for delay in delays {
            let offsets = if delay == 0 { &mut due } else { &mut self.reminders };
            offsets.push(self.end);
            self.end += 1;
        }
        self.backoff_ms = random.random_range(1000..10_000);
        configure_group(source, &format!("share.retry.backoff.ms={}", self.backoff_ms));
        assert_eq!(share(source, GROUP, due.len()), due, "every due job runs once");
    }

    /// Finishes jobs at offsets that the source will use for other jobs.
    pub fn drill(destination: &Side) {
        configure_group(destination, "share.auto.offset.reset=earliest,share.retry.backoff.ms=7");
        submit(destination, [0; 4].map(job));
        share(destination, GROUP, 4);
    }

    /// Runs the first jobs in a group whose workers have not started in the source.
    pub fn drill_unstarted_group(source: &Side, destination: &Side) {
        for side in [source, destination] {
            side.run(&format!(
                "kafka-configs --alter --group {UNSTARTED} --add-config share.auto.offset.reset=earliest"
            ));
        }
        share(destination, UNSTARTED, 1);
    }

    /// The link keeps that group's offsets, so `promote` has to warn, and its remedy has to bring back the first job.
    pub fn check_unstarted_group(destination: &Side, promotion: &str) {
        let offsets = destination.call(async |client| client.share_offsets(UNSTARTED).await);
        if offsets.expect("the group is readable").values().any(|it| it.start.is_some()) {
            let remedy = reset_command(promotion, UNSTARTED);
            destination.run(remedy.unwrap_or_else(|| panic!("{UNSTARTED} skips jobs without a warning:\n{promotion}")));
            let partitions = destination.call(async |client| client.share_partitions(UNSTARTED, true).await);
            let stored = partitions.expect("the group is readable").remove(&at(JOBS, 0)).expect("it has an offset");
            assert_eq!((stored.start_offset, stored.finished_bounds.unwrap_or_default()), (0, Vec::new()));
            destination.run(&format!("kafka-share-groups --delete --group {UNSTARTED}"));
        }
    }

    pub fn check(&self, destination: &Side) {
        let partitions = destination.call(async |client| client.share_partitions(GROUP, true).await);
        let stored = partitions.expect("the group is readable").remove(&at(JOBS, 0)).expect("the group has an offset");
        let bounds = stored.finished_bounds.unwrap_or_default();
        let is_finished = |offset: &i64| bounds.chunks(2).any(|range| (range[0]..range[1]).contains(offset));
        let unfinished = Vec::from_iter((stored.start_offset..self.end).filter(|offset| !is_finished(offset)));
        assert_eq!(unfinished, self.reminders, "promote exited 0, but the unfinished jobs differ");
        let settings = destination.run(&format!("kafka-configs --describe --group {GROUP}"));
        let expected = format!("share.retry.backoff.ms={}", self.backoff_ms);
        assert!(settings.contains(&expected), "promote exited 0, but {expected} is not in {settings}");
    }
}
