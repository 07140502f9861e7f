//! Runs `tests/succession.txt`, which describes its own format.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use raftsman_rpc::raft::Fitness;

use super::succession::{Effect, Event, Succession, View};
use crate::raft::node::timeouts::Position;
use crate::raft::types::{QuorumNode, StoredMembership, Vote, log_id_at};

fn number(word: &str) -> u64 {
    word.parse().unwrap()
}

fn member(id: u64, voters: u64) -> View {
    let nodes: BTreeMap<_, _> = (1..=voters).map(|id| (id, QuorumNode::default())).collect();
    let (membership, lease) = (Arc::new(StoredMembership::new(None, nodes.into())), Duration::from_millis(400));
    let leader = Some(Vote::new_committed(1, 1));
    View {
        id,
        leader,
        membership,
        lease,
        max_gap: lease,
        is_overloaded: false,
        uncommitted: None,
        may_campaign: true,
        is_demoted: false,
        is_stalled: false,
    }
}

fn position(word: &&str) -> Position {
    let parts: Vec<_> = word.split(':').collect();
    let fitness = format!("FITNESS_{}", parts.get(2).unwrap_or(&"healthy").to_uppercase());
    Position {
        id: number(parts[0]),
        last_log_id: Some(log_id_at(1, 1, number(parts[1]))),
        flush_time: Duration::from_millis(parts.get(3).copied().map_or(0, number)),
        round_trip: Duration::ZERO,
        lease: Duration::ZERO,
        fitness: Fitness::from_str_name(&fitness).unwrap(),
    }
}

fn event(view: &mut View, words: &[&str]) -> Event {
    match words {
        [by, "loses", leader] => return Event::LeaderLost { by: number(by), leader: number(leader) },
        ["positions", all @ ..] => return Event::Positions(all.iter().map(position).collect()),
        ["unreachable"] => return Event::Unreachable { is_confirmed: false },
        ["stopping"] => return Event::Stopping,
        ["bypassed"] => return Event::Unreachable { is_confirmed: true },
        ["overloaded"] => view.is_overloaded = true,
        ["election"] => view.leader = None,
        ["leader", id] => view.leader = Some(Vote::new_committed(2, number(id))),
        ["uncommitted", index] => view.uncommitted = Some(number(index)),
        ["demoted"] => view.is_demoted = true,
        ["stalled"] => view.is_stalled = true,
        ["tick" | "resumed"] => {}
        _ => panic!("unknown event {words:?}"),
    }
    Event::Tick
}

#[test]
fn the_transcripts_hold() {
    let (mut machine, mut view, mut before) = (Succession::default(), member(1, 1), 0);
    for (line, row) in include_str!("../../../tests/succession.txt").lines().zip(1..) {
        let (input, expected) = line.split_once(" -> ").unwrap_or((line, ""));
        match input.split_whitespace().collect::<Vec<_>>()[..] {
            [] | ["#", ..] => {}
            ["member", id, "of", all] => {
                (machine, view, before) = (Succession::default(), member(number(id), number(all)), 0)
            }
            ["withdrawal"] => assert_eq!(machine.withdrawal(&view).unwrap_or("none"), expected, "line {row}"),
            ["fitness"] => assert_eq!(format!("{:?}", machine.fitness(&view)), expected, "line {row}"),
            [ms, ref words @ ..] => {
                for tick in (before..number(ms)).step_by(10).skip(1).filter(|_| words != ["resumed"]) {
                    assert_eq!(
                        machine.step(Duration::from_millis(tick), &view, Event::Tick),
                        None,
                        "line {row}, at {tick}"
                    );
                }
                before = number(ms);
                let event = event(&mut view, words);
                let effect = machine.step(Duration::from_millis(before), &view, event).map(|effect| match effect {
                    Effect::Poll { dead: Some(dead), .. } => format!("report {dead}"),
                    Effect::Poll { dead: None, .. } => "poll".to_owned(),
                    Effect::Succeed { successor, .. } => format!("successor {successor}"),
                    Effect::Elect => "elect".to_owned(),
                    Effect::Transfer { successor, reason } => format!("transfer to {successor}: {reason}"),
                });
                assert_eq!(effect.unwrap_or_default(), expected, "line {row}");
            }
        }
    }
}
