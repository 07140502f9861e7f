//! How many racks, or zones, the cluster can lose.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_client::{ClusterDescription, Metadata};
use raftsman_conditions::Condition;
use raftsman_conditions::table::{MISSING_RACK, PREFERRED_RACK, QUORUM_IN_ONE_RACK};
use raftsman_types::{PreferredRacks, listed};

use super::quorum::Quorum;
use super::report::partitions_where;

const MAX_NAMES: usize = 10;

pub struct Zones<'a> {
    cluster: &'a ClusterDescription,
    /// The rack of each broker that has one. That of a dedicated controller is unknown.
    racks: BTreeMap<i32, &'a str>,
    names: BTreeSet<&'a str>,
}

impl<'a> Zones<'a> {
    pub fn of(cluster: &'a ClusterDescription) -> Zones<'a> {
        let racks =
            BTreeMap::from_iter(cluster.brokers.iter().filter_map(|it| Some((it.node_id, it.rack.as_deref()?))));
        Zones { cluster, names: racks.values().copied().collect(), racks }
    }

    pub fn conditions(&self, quorum: &Quorum) -> Vec<Condition> {
        let without = Vec::from_iter(self.cluster.brokers.iter().filter(|it| it.rack.is_none()).map(|it| it.node_id));
        let missing = (!without.is_empty() && !self.racks.is_empty()).then(|| {
            let without = listed(without, MAX_NAMES);
            Condition::new(&MISSING_RACK, format!("some brokers have broker.rack, but these have none: {without}"))
        });
        missing.into_iter().chain(self.concentrated_quorum(quorum)).collect()
    }

    /// `values` has each topic's `leader.preferred.racks`.
    pub fn unmet_preferences(&self, topics: &Metadata, values: &BTreeMap<String, String>) -> Vec<Condition> {
        let preferences = BTreeMap::from_iter(values.iter().map(|(topic, it)| (&**topic, PreferredRacks::parse(it))));
        let is_unknown = |rack: &&str| !self.names.contains(rack);
        let unknown = BTreeSet::from_iter(preferences.values().flat_map(PreferredRacks::racks).filter(is_unknown));
        let asking = preferences.iter().filter(|(_, it)| it.racks().any(|rack| is_unknown(&rack)));
        let asking = listed(asking.map(|(topic, _)| topic), MAX_NAMES);
        let lacking = partitions_where(topics, |topic, partition| {
            let Some(preferred) = preferences.get(topic) else { return false };
            let held = partition.replicas.iter().map(|id| preferred.rank(self.racks.get(id).copied())).min();
            self.names.iter().any(|rack| Some(preferred.rank(Some(rack))) < held)
        });
        let messages = [
            (!unknown.is_empty()).then(|| {
                format!(
                    "no broker is in {}, which leader.preferred.racks names for {asking}",
                    listed(unknown, MAX_NAMES)
                )
            }),
            (!lacking.is_empty())
                .then(|| format!("the preferred rack has no replica of {}", listed(lacking, MAX_NAMES))),
        ];
        messages.into_iter().flatten().map(|message| Condition::new(&PREFERRED_RACK, message)).collect()
    }

    /// One voter, or fewer than three racks, leave no better placement.
    fn concentrated_quorum(&self, quorum: &Quorum) -> Option<Condition> {
        let Quorum::Known { voters, .. } = quorum else { return None };
        let count = |rack: &str| voters.iter().filter(|id| self.racks.get(id) == Some(&rack)).count();
        let rack = self.names.iter().find(|rack| 2 * count(rack) >= voters.len())?;
        (voters.len() >= 3 && self.names.len() >= 3).then(|| {
            let (held, all) = (count(rack), voters.len());
            let message = format!("rack {rack} has {held} of the {all} voters, so its loss would stop the quorum");
            Condition::new(&QUORUM_IN_ONE_RACK, message)
        })
    }

    /// The line of the report, if the cluster has several racks. `min_in_sync` is `None` if the ISRs are unreliable.
    pub fn line(
        &self,
        quorum: &Quorum,
        topics: &Metadata,
        min_in_sync: Option<&BTreeMap<String, String>>,
    ) -> Option<String> {
        if self.names.len() < 2 {
            return None;
        }
        let voters = match quorum {
            Quorum::Known { voters, .. } if quorum.spare_voters() != Some(0) => {
                self.spare(voters.iter().filter(|id| !quorum.is_missing(**id)), voters.len() / 2 + 1)
            }
            _ => quorum.spare_voters(),
        };
        let brokers = min_in_sync.and_then(|min_in_sync| self.spare_for_partitions(topics, min_in_sync));
        let both = if [voters, brokers].contains(&Some(0)) { Some(0) } else { voters.min(brokers) };
        let [both, voters, brokers] =
            [both, voters, brokers].map(|n| n.map_or("unknown".to_owned(), |n| n.to_string()));
        let is_down =
            |rack: &&&str| self.cluster.brokers.iter().all(|it| it.is_fenced || it.rack.as_deref() != Some(rack));
        let down = Vec::from_iter(self.names.iter().filter(is_down));
        let down = if down.is_empty() { "none".to_owned() } else { listed(down, MAX_NAMES) };
        Some(format!(
            "Zones it survives: {both}\tFor the quorum: {voters}\tFor writes: {brokers}\tFailed zones: {down}"
        ))
    }

    fn spare_for_partitions(&self, topics: &Metadata, min_in_sync: &BTreeMap<String, String>) -> Option<usize> {
        let active = self.cluster.brokers.iter().filter(|it| !it.is_fenced).map(|it| &it.node_id);
        let mut spare = self.spare(active, 1)?;
        for (name, topic) in &topics.topics {
            let least: usize = min_in_sync.get(&**name)?.parse().ok()?;
            for partition in &topic.partitions {
                spare = spare.min(self.spare(partition.isr.iter(), least.clamp(1, partition.replicas.len().max(1)))?);
            }
        }
        Some(spare)
    }

    /// How many racks may fail, whichever they are, while `needed` of these nodes are left.
    fn spare<'n>(&self, nodes: impl Iterator<Item = &'n i32>, needed: usize) -> Option<usize> {
        let mut counts = BTreeMap::<&str, usize>::new();
        for id in nodes {
            *counts.entry(self.racks.get(id)?).or_default() += 1;
        }
        let mut counts = Vec::from_iter(counts.into_values());
        counts.sort_unstable();
        let mut spare = 0;
        while counts.pop().is_some() && counts.iter().sum::<usize>() >= needed {
            spare += 1;
        }
        Some(spare)
    }
}

#[cfg(test)]
mod tests {
    use raftsman_client::NodeDescription;

    use super::*;
    use crate::tests::topics;

    /// A letter is the rack of a broker, which is fenced if the letter is a capital.
    fn check(racks: &str, voters: &[i32], isr: &[i32]) -> (Option<String>, Vec<&'static str>) {
        let broker = |(rack, node_id): (char, i32)| NodeDescription {
            node_id,
            rack: (rack != '-').then(|| rack.to_ascii_lowercase().to_string()),
            is_fenced: rack.is_uppercase(),
            ..Default::default()
        };
        let cluster =
            ClusterDescription { brokers: racks.chars().zip(1..).map(broker).collect(), ..Default::default() };
        let quorum = Quorum::Known { voters: voters.to_vec(), leader: 1, missing: Vec::new() };
        let zones = Zones::of(&cluster);
        let line = zones.line(&quorum, &topics(Some(1), isr), Some(&[("t".to_owned(), "2".to_owned())].into()));
        let figures =
            line.map(|line| Vec::from_iter(line.split('\t').filter_map(|it| it.split(": ").nth(1))).join(" "));
        (figures, zones.conditions(&quorum).iter().map(|condition| condition.kind.name).collect())
    }

    #[test]
    fn a_preference_needs_a_broker_and_a_replica_in_its_rack() {
        let broker =
            |(rack, node_id): (&str, i32)| NodeDescription { node_id, rack: Some(rack.into()), ..Default::default() };
        let brokers = ["a", "b", "b", "c"].into_iter().zip(1..).map(broker).collect();
        let cluster = ClusterDescription { brokers, ..Default::default() };
        for (value, expected) in
            [("", None), ("b,c", None), ("c+a", None), ("c,a", Some("of t-0")), ("x,a", Some("in x"))]
        {
            let values = [("t".to_owned(), value.to_owned())].into();
            let mut found = Zones::of(&cluster).unmet_preferences(&topics(Some(1), &[1, 2]), &values);
            assert_eq!(
                found.pop().map(|it| it.message.contains(expected.unwrap_or("?"))),
                expected.map(|_| true),
                "{value}"
            );
            assert!(found.is_empty(), "{value}");
        }
    }

    #[test]
    fn the_worst_rack_counts() {
        let line = |figures: &str| Some(figures.to_owned());
        assert_eq!(check("abca", &[1, 2, 3], &[1, 2, 3]), (line("1 1 1 none"), vec![]));
        assert_eq!(check("abca", &[1, 2, 4], &[1, 2, 3]), (line("0 0 1 none"), vec!["quorum-in-one-rack"]));
        assert_eq!(check("abCa", &[101, 102, 103], &[1, 2, 4]), (line("0 unknown 0 c"), vec![]));
        assert_eq!(check("ab-", &[1], &[1, 2]), (line("0 0 unknown none"), vec!["missing-rack"]));
        assert_eq!(check("---", &[1, 2, 3], &[1, 2, 3]), (None, vec![]));
    }
}
