//! The comparisons that follow the scrub, and that need further requests.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::bounds::Bounds;
use super::broker::{RETRY_BACKOFF, Round};
use super::comparison::{self, Difference};
use super::live_keys::{CONFIRMATIONS, LiveKeys, Unmatched};
use super::replica::{ReplicaCheck, State};

/// How long a new log start offset or a transaction marker may take to reach all replicas.
const MAX_PROPAGATION: Duration = Duration::from_secs(10);

pub struct PartitionCheck<'a> {
    pub replicas: &'a mut [ReplicaCheck],
    pub differences: Vec<Difference>,
    bounds: Bounds,
}

/// Describes the replicas again until their bounds agree, or have had enough time to.
pub async fn compare_bounds(round: &Round<'_>, partitions: &mut [PartitionCheck<'_>]) {
    let began = Instant::now();
    let mut elapsed = Duration::ZERO;
    loop {
        let is_undecided = |bounds: &Bounds| {
            bounds.has_suspicions()
                && elapsed <= round.timeout
                && (elapsed <= MAX_PROPAGATION || !bounds.lagging().is_empty())
        };
        let undecided = Vec::from_iter(partitions.iter_mut().filter(|partition| is_undecided(&partition.bounds)));
        if undecided.is_empty() {
            break;
        }
        sleep(RETRY_BACKOFF).await;
        elapsed = began.elapsed();
        let mut probes = Vec::from_iter(undecided.iter().map(|partition| partition.probes()));
        round.describe(probes.iter_mut().flatten().collect()).await;
        for (partition, probes) in undecided.into_iter().zip(probes) {
            partition.adopt_failures(&probes);
            partition.bounds.update(&probes);
        }
    }
    for partition in partitions {
        partition.differences.extend(partition.bounds.differences());
        for node_id in partition.bounds.lagging() {
            partition.fail(node_id, State::NotChecked("it lags, so its open transactions were not compared".into()));
        }
    }
}

impl<'a> PartitionCheck<'a> {
    /// Compares the digests of scrubbed replicas.
    pub fn new(replicas: &'a mut [ReplicaCheck]) -> PartitionCheck<'a> {
        let differences = Vec::from_iter(comparison::compare(replicas));
        let bounds = Bounds::new(&Vec::from_iter(replicas.iter().filter(|replica| replica.is_comparable())));
        PartitionCheck { replicas, differences, bounds }
    }

    /// Compares the live keys, unless the digests have covered all records.
    pub async fn compare_keys(&mut self, round: &Round<'_>, max_keys: usize) {
        if !comparison::has_compacted_records(self.replicas) && self.bounds.unexpired().is_none() {
            return;
        }
        // Each failed attempt leaves out at least one more replica.
        while self.probes().len() > 1 {
            if let Some(unmatched) = self.find_unmatched(round, max_keys).await {
                let differs = unmatched.values().any(|records| records.count > 0);
                return self.differences.extend(differs.then_some(Difference::LiveKeys(unmatched)));
            }
        }
    }

    /// Returns the unmatched records of each node, or `None` if a replica has failed.
    async fn find_unmatched(&mut self, round: &Round<'_>, max_keys: usize) -> Option<BTreeMap<i32, Unmatched>> {
        let seed = rand::random();
        let mut unmatched = BTreeMap::new();
        let mut next_hash = Some(i64::MIN);
        while let Some(first_hash) = next_hash {
            let mut scans = self.plan_scans(round).await?;
            scans.iter_mut().for_each(|scan| scan.keys = Some(LiveKeys::new(seed, first_hash, max_keys)));
            self.scan(round, &mut scans).await?;
            let mut keys = Vec::from_iter(scans.iter_mut().filter_map(|scan| scan.keys.as_mut()));
            next_hash = LiveKeys::keep_suspects(&mut keys, self.bounds.unexpired()).checked_add(1);
            for _ in 0..CONFIRMATIONS {
                if scans.iter().any(|scan| scan.first_suspect().is_some()) {
                    let earlier = std::mem::replace(&mut scans, self.plan_scans(round).await?);
                    scans.iter_mut().zip(earlier).for_each(|(scan, earlier)| scan.confirm_suspects_of(earlier));
                    self.scan(round, &mut scans).await?;
                }
            }
            for scan in &scans {
                if scan.first_suspect().is_some() && scan.total.next_offset < scan.stable_offset {
                    self.fail(scan.node_id, State::NotChecked("an open transaction hides its live keys".into()));
                    return None;
                }
                let total = unmatched.entry(scan.node_id).or_default();
                scan.keys.iter().for_each(|keys| keys.add_to(total));
            }
        }
        Some(unmatched)
    }

    /// Plans scans up to the highest last stable offset, which no compaction has passed so far.
    async fn plan_scans(&mut self, round: &Round<'_>) -> Option<Vec<ReplicaCheck>> {
        let mut scans = self.probes();
        round.describe(scans.iter_mut().collect()).await;
        comparison::plan(&mut scans);
        let end = scans.iter().flat_map(|scan| &scan.view).map(|view| view.last_stable_offset).max().unwrap_or(0);
        scans.iter_mut().for_each(|scan| scan.stable_offset = end);
        self.adopt_failures(&scans).then_some(scans)
    }

    async fn scan(&mut self, round: &Round<'_>, scans: &mut [ReplicaCheck]) -> Option<()> {
        round.read(scans.iter_mut().collect()).await;
        self.adopt_failures(scans).then_some(())
    }

    /// Returns a new check for each replica that can be compared.
    fn probes(&self) -> Vec<ReplicaCheck> {
        let comparable = self.replicas.iter().filter(|replica| replica.is_comparable());
        comparable.map(|replica| ReplicaCheck::new(replica.at, replica.topic.clone(), replica.node_id)).collect()
    }

    /// Fails the replicas whose probes have failed. Returns true if there are none.
    fn adopt_failures(&mut self, probes: &[ReplicaCheck]) -> bool {
        let mut is_ok = true;
        for probe in probes {
            match &probe.state {
                State::NotChecked(_) | State::Unrecoverable(_) => self.fail(probe.node_id, probe.state.clone()),
                _ if probe.view.is_none() => self.fail(probe.node_id, State::NotChecked("it was downgraded".into())),
                _ => continue,
            }
            is_ok = false;
        }
        is_ok
    }

    fn fail(&mut self, node_id: i32, state: State) {
        if let Some(replica) = self.replicas.iter_mut().find(|replica| replica.node_id == node_id) {
            replica.state = state;
        }
    }
}
