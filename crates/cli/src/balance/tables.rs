//! What a plan looks like: the brokers before and after, and the moves with their reasons.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_balancer::{Broker, BrokerAvailability, Load, Move, Plan, Reason, Space, hottest, loads};
use raftsman_cli_support::kafka::{Table, TableStyle};
use raftsman_cli_support::output::{count, say};
use raftsman_types::BrokerId;

use super::survey::ClusterSnapshot;
use crate::units::{per_second, size};

/// More moves than this are counted, not listed.
const MAX_ROWS: usize = 20;

/// Prints what would move, and what that changes.
pub fn show(survey: &ClusterSnapshot, plan: &Plan) {
    brokers(survey, plan).print();
    if !survey.moving.is_empty() {
        say!(
            "\n{} are being moved already. They are counted on their target brokers.",
            count(survey.moving.len(), "partition")
        );
    }
    if !survey.obsolete.is_empty() {
        say!("\nThe drain cancels {} to the brokers that leave.", count(survey.obsolete.len(), "move"));
    }
    if plan.moves.is_empty() {
        say!("\nNothing {} move.", if plan.stuck.is_empty() { "has to" } else { "can" });
    } else {
        say!("");
        moves(survey, &plan.moves).print();
        if plan.moves.len() > MAX_ROWS {
            say!("... and {} more; --json lists all", plan.moves.len() - MAX_ROWS);
        }
        say!("\n{}", summary(survey, plan));
    }
    explain_traffic(survey, plan);
    let receivers = BTreeSet::from_iter(plan.moves.iter().flat_map(|moved| changes(survey, moved).1));
    for (broker, used) in full(survey).filter(|(broker, _)| !receivers.contains(broker)) {
        let allowed = survey.max_disk_usage;
        say!("Broker {broker} gets nothing: its disks are {used}% full, and --max-disk-usage is {allowed}%.");
    }
    explain_racks(survey, plan);
    for stuck in plan.stuck.iter().take(MAX_ROWS) {
        let why = if stuck.would_lose_rack { "it would lose a rack" } else { "no other broker can take it" };
        say!("{} has to stay on broker {}: {why}.", survey.partitions[stuck.partition], stuck.broker);
    }
    if plan.stuck.len() > MAX_ROWS {
        say!("... and {} more", plan.stuck.len() - MAX_ROWS);
    }
}

fn explain_traffic(survey: &ClusterSnapshot, plan: &Plan) {
    let cluster = &survey.cluster;
    if cluster.has_uncertain_traffic() {
        return say!(
            "Busy partitions keep their leaders until all brokers have reported their traffic for a minute, and none \
             is down, demoted or in maintenance."
        );
    }
    let Some((broker, percent)) = hottest(cluster, &[]) else { return };
    say!("Broker {broker} leads {percent}% more traffic than the average.");
    match hottest(cluster, &plan.moves) {
        None => say!("The plan evens that out."),
        Some((broker, percent)) => say!(
            "After the plan, broker {broker} leads {percent}% more. Its partitions are too busy for their other \
             replicas, prefer its rack, or lack the ten minutes of steady traffic that a copy needs."
        ),
    }
}

fn explain_racks(survey: &ClusterSnapshot, plan: &Plan) {
    let cluster = &survey.cluster;
    let present = || cluster.brokers.iter().filter(|broker| broker.availability == BrokerAvailability::Present);
    if present().any(|broker| broker.rack.is_some()) {
        for Broker { id, .. } in present().filter(|broker| broker.rack.is_none()) {
            say!("Broker {id} has no broker.rack, so it gets no replica that is the only one in its rack.");
        }
    }
    let loses_rack = |moved: &&Move| {
        cluster.count_racks(&moved.replicas) < cluster.count_racks(&cluster.partitions[moved.partition].replicas)
    };
    if let narrowed @ 1.. = plan.moves.iter().filter(loses_rack).count() {
        say!("{} will span fewer racks, because a rack's last broker leaves.", count(narrowed, "partition"));
    }
}

/// The brokers without space for anything, with the used part of their disks in percent.
fn full(survey: &ClusterSnapshot) -> impl Iterator<Item = (BrokerId, u64)> {
    let full = survey.disks.iter().filter(|(_, space)| space.capacity(0, survey.max_disk_usage) == 0);
    full.map(|(id, space)| (*id, percent(space.used, *space)))
}

fn percent(used: u64, space: Space) -> u64 {
    used.saturating_mul(100) / space.total.max(1)
}

/// How much moves, in one sentence.
fn summary(survey: &ClusterSnapshot, plan: &Plan) -> String {
    let (mut replicas, mut bytes, mut leaders) = (0, 0, 0);
    for moved in &plan.moves {
        let came = changes(survey, moved).1.len();
        leaders += usize::from(came == 0);
        replicas += came;
        bytes += came as u64 * survey.cluster.partitions[moved.partition].bytes;
    }
    match (replicas, leaders) {
        (0, leaders) => format!("In all, {} without data.", count(leaders, "new leader")),
        (replicas, 0) => format!("In all, {} with {}.", count(replicas, "replica"), size(bytes)),
        (replicas, leaders) => {
            let leaders = count(leaders, "new leader");
            format!("In all, {} with {}, and {leaders} without data.", count(replicas, "replica"), size(bytes))
        }
    }
}

fn brokers(survey: &ClusterSnapshot, plan: &Plan) -> Table {
    let all = &survey.cluster.brokers;
    let (before, after) = (loads(&survey.cluster, &[]), loads(&survey.cluster, &plan.moves));
    let has_racks = all.iter().any(|broker| broker.rack.is_some());
    let is_special =
        !survey.avoiding.is_empty() || all.iter().any(|broker| broker.availability != BrokerAvailability::Present);
    let has_traffic = !survey.traffic.is_empty();
    let columns = [
        ("BROKER", true),
        ("RACK", has_racks),
        ("SIZE", true),
        ("REPLICAS", true),
        ("LEADERS", true),
        ("DISK", !survey.disks.is_empty()),
        ("IN", has_traffic),
        ("OUT", has_traffic),
        ("STATE", is_special),
    ];
    let shown: Vec<(&'static str, usize)> =
        columns.iter().filter(|(_, is_shown)| *is_shown).map(|(title, _)| (*title, 0)).collect();
    let mut table = Table::new(TableStyle::Blanks, &shown);
    for broker in all {
        let cells = broker_cells(survey, broker, (&before, &after));
        table.push_row(
            cells.into_iter().zip(columns).filter(|(_, (_, is_shown))| *is_shown).map(|(cell, _)| cell).collect(),
        );
    }
    table
}

type Loads = BTreeMap<BrokerId, Load>;

fn broker_cells(survey: &ClusterSnapshot, broker: &Broker, (before, after): (&Loads, &Loads)) -> [String; 9] {
    let [now, then] = [before, after].map(|loads| loads.get(&broker.id).copied().unwrap_or_default());
    let disk = survey.disks.get(&broker.id).map(|space| {
        let percent = |used: u64| format!("{}%", percent(used, *space));
        change(percent(space.used), percent((space.used + then.bytes).saturating_sub(now.bytes)))
    });
    let traffic = survey.traffic.get(&broker.id);
    let state = match broker.availability {
        BrokerAvailability::Present | BrokerAvailability::Impaired if survey.avoiding.contains(&broker.id) => {
            "not leading"
        }
        BrokerAvailability::Present => "",
        BrokerAvailability::Cordoned => "cordoned",
        BrokerAvailability::Impaired => "unknown",
        BrokerAvailability::Away | BrokerAvailability::Lost => "away",
        BrokerAvailability::Leaving => "leaves",
    };
    [
        broker.id.to_string(),
        broker.rack.as_deref().unwrap_or("-").to_owned(),
        change(size(now.bytes), size(then.bytes)),
        change(now.replicas.to_string(), then.replicas.to_string()),
        change(now.leaders.to_string(), then.leaders.to_string()),
        disk.unwrap_or_else(|| "-".to_owned()),
        traffic.map_or_else(|| "-".to_owned(), |rates| per_second(rates.written)),
        traffic.map_or_else(|| "-".to_owned(), |rates| per_second(rates.read)),
        state.to_owned(),
    ]
}

fn change(before: String, after: String) -> String {
    if before == after { before } else { format!("{before} → {after}") }
}

fn moves(survey: &ClusterSnapshot, moves: &[Move]) -> Table {
    let mut table =
        Table::new(TableStyle::Blanks, &[("PARTITION", 0), ("FROM", 0), ("TO", 0), ("SIZE", 0), ("WHY", 0)]);
    for moved in moves.iter().take(MAX_ROWS) {
        let (left, came) = changes(survey, moved);
        let partition = &survey.cluster.partitions[moved.partition];
        let (from, to, bytes) = match moved.reason {
            _ if came.is_empty() => {
                let first = |replicas: &[BrokerId]| replicas.first().map(ToString::to_string).unwrap_or_default();
                (first(&partition.replicas), first(&moved.replicas), "-".to_owned())
            }
            Reason::ReplicationFactor => ("-".to_owned(), list(&came), size(partition.bytes)),
            _ => (list(&left), list(&came), size(partition.bytes)),
        };
        table.push([survey.partitions[moved.partition].to_string(), from, to, bytes, why(moved.reason).to_owned()]);
    }
    table
}

fn why(reason: Reason) -> &'static str {
    match reason {
        Reason::ReplicationFactor => "too few replicas",
        Reason::Drain => "the broker leaves",
        Reason::Racks => "replicas share a rack",
        Reason::PreferredRack => "no replica in the preferred rack",
        Reason::Traffic | Reason::LeaderTraffic => "has more traffic than others",
        Reason::Disk => "the disk is too full",
        Reason::Bytes => "holds more bytes than others",
        Reason::Replicas => "holds more replicas than others",
        Reason::Topic => "holds more of the topic than others",
        Reason::Leaders => "leads more than others",
    }
}

/// The brokers that a partition leaves, and those that it comes to.
fn changes(survey: &ClusterSnapshot, moved: &Move) -> (Vec<BrokerId>, Vec<BrokerId>) {
    let before = &survey.cluster.partitions[moved.partition].replicas;
    let without =
        |these: &[BrokerId], those: &[BrokerId]| these.iter().copied().filter(|id| !those.contains(id)).collect();
    (without(before, &moved.replicas), without(&moved.replicas, before))
}

fn list(ids: &[BrokerId]) -> String {
    ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use raftsman_balancer::{Cluster, Partition, plan};
    use raftsman_types::TopicPartition;

    use super::*;

    #[test]
    fn wide_clusters_fit_80_columns() {
        let broker = |id| Broker {
            id: BrokerId(id),
            rack: Some("eu-west1".into()),
            availability: if id == 100 { BrokerAvailability::Leaving } else { BrokerAvailability::Present },
            capacity: None,
        };
        let partitions = (0..1_800).map(|_| Partition {
            topic: 0,
            replicas: vec![BrokerId(100), BrokerId(101)],
            bytes: 123_456_789,
            is_pinned: false,
        });
        let cluster = Cluster {
            brokers: (100..104).map(broker).collect(),
            partitions: partitions.collect(),
            ..Cluster::default()
        };
        let partitions = (0..1_800).map(|partition| TopicPartition { topic: "orders".into(), partition }).collect();
        let disks = (100..104).map(|id| (BrokerId(id), Space { used: 900 << 30, total: 1 << 40 })).collect();
        let survey = ClusterSnapshot { cluster, partitions, disks, ..ClusterSnapshot::default() };
        let planned = plan(&survey.cluster);
        for table in [brokers(&survey, &planned), moves(&survey, &planned.moves)] {
            let lines = table.lines();
            let widest = lines.iter().map(|line| line.trim_end().chars().count()).max().unwrap();
            assert!(widest <= 80, "{widest} columns:\n{}", lines.join("\n"));
        }
        assert!(summary(&survey, &planned).contains("replicas with"), "{}", summary(&survey, &planned));
    }
}
