use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proptest::prelude::*;
use raftsman_coordinator::groups::{
    self, Bounded, Call, CoordinatorConfig, Groups, Record, Reply, Request, Role, State, StreamsGroupConfig,
};
use raftsman_coordinator::runtime::RequestId;
use raftsman_metadata::MetadataImage;

use super::{TestedMachine, Witness};
use crate::harness::consumer;
use crate::harness::script::Line;
use crate::harness::{RequestOutcome, Seen};

impl TestedMachine for Groups {
    type Witness = Leaders;

    fn config() -> CoordinatorConfig {
        CoordinatorConfig {
            initial_rebalance_delay: Duration::from_secs(1),
            max_size: 4,
            streams: StreamsGroupConfig {
                initial_rebalance_delay: Bounded { default_ms: 0, min_ms: 0, max_ms: 0 },
                assignment_interval: Bounded { default_ms: 0, min_ms: 0, max_ms: 0 },
                ..StreamsGroupConfig::default()
            },
            ..CoordinatorConfig::default()
        }
    }

    fn requests() -> BoxedStrategy<(i16, Request)> {
        let request = line().prop_map(|line| Line::parse(&line).request().expect("every line is a request"));
        (3..6_i16, request).boxed()
    }

    fn image() -> MetadataImage {
        let lines = ["topic t partitions=3", "topic u partitions=1"];
        let change = |image, line| consumer::change(&image, &Line::parse(line)).expect("a change of topics");
        lines.into_iter().fold(MetadataImage::default(), change)
    }

    fn respond(call: Call, fails: bool) -> groups::CallResult {
        match call {
            Call::CreateTopics(asked) => {
                let failure = fails.then(|| "no broker has room".to_owned());
                groups::CallResult::TopicsCreated { group_id: asked.group_id, failure }
            }
            Call::InitializeSharePartitions(mut asked) => {
                asked.partitions.retain(|_| !fails);
                groups::CallResult::SharePartitionsInitialized(asked)
            }
        }
    }
}

/// Generates a ConsumerGroupHeartbeat line, whose member epoch may be right or wrong.
fn beat() -> impl Strategy<Value = String> {
    let one_of = |texts: &'static [&'static str]| prop::sample::select(texts).prop_map(str::to_owned);
    let joins = one_of(&["topics=t", "topics=t,u", "regex=t|u", "topics=t instance=i"]);
    let goes_on = (1..9_i32, one_of(&["", "owned=-", "owned=t:0", "owned=t:0/1/2,u:0"]));
    let goes_on = goes_on.prop_map(|(epoch, owned)| format!("epoch={epoch} {owned}"));
    let leaves = one_of(&["epoch=-1", "epoch=-2 instance=i"]);
    let said = prop_oneof![4 => joins, 6 => goes_on, 1 => leaves];
    (one_of(&["m", "n", "o"]), said).prop_map(|(id, said)| format!("beat g member={id} {said}"))
}

fn member() -> impl Strategy<Value = String> {
    prop_oneof![
        2 => Just(String::new()),
        8 => (1..7_u8).prop_map(|n| format!(" member=c~{n}")),
        2 => (1..7_u8).prop_map(|n| format!(" member=i~{n} instance=i")),
        1 => Just(" instance=i".to_owned()),
    ]
}

fn line() -> impl Strategy<Value = String> {
    prop_oneof![3 => classic_line(), 1 => beat(), 1 => thread()]
}

/// Generates a StreamsGroupHeartbeat line, whose member epoch may be right or wrong.
fn thread() -> impl Strategy<Value = String> {
    let one_of = |texts: &'static [&'static str]| prop::sample::select(texts).prop_map(str::to_owned);
    let joins = one_of(&["reads=t", "reads=t process=p", "reads=t instance=i", "reads=x"]);
    let goes_on = (1..9_i32, one_of(&["", "owns=-", "owns=0_0", "owns=0_0,0_1,0_2"]));
    let goes_on = goes_on.prop_map(|(epoch, owns)| format!("epoch={epoch} {owns}"));
    let leaves = one_of(&["epoch=-1", "epoch=-2 instance=i"]);
    let said = prop_oneof![4 => joins, 6 => goes_on, 1 => leaves];
    (one_of(&["m", "n", "o"]), said).prop_map(|(id, said)| format!("thread s member={id} {said}"))
}

fn classic_line() -> impl Strategy<Value = String> {
    let group = prop_oneof![3 => Just("g"), 1 => Just("h")];
    let generation = 0..5_i32;
    let verb = prop_oneof![
        4 => prop_oneof![Just("join protocols=range:topics(t)"), Just("join protocols=range:A"), Just("join protocols=range:A,sticky:B"), Just("join protocols=range:Z")],
        4 => prop_oneof![Just("sync assign=c~1:x,c~2:y,i~1:z"), Just("sync assign=c~2:y")],
        2 => Just("heartbeat"),
        2 => prop_oneof![Just("leave"), Just("leave members=c~1,c~2"), Just("leave members=-:i")],
        3 => prop_oneof![Just("commit offsets=t-0:1,t-1:2"), Just("commit offsets=u-0:3 retention=60000")],
        2 => prop_oneof![Just("commit-in offsets=t-0:4,t-1:5 producer=1"), Just("commit-in offsets=t-0:6 producer=2")],
        1 => prop_oneof![Just("fetch"), Just("fetch-stable"), Just("forget topics=t:0,u:0")],
        1 => prop_oneof![Just("describe"), Just("list"), Just("delete")],
    ];
    (group, verb, member(), generation).prop_map(|(group, verb, member, generation)| {
        let (verb, settings) = verb.split_once(' ').unwrap_or((verb, ""));
        let generation = if verb.starts_with("commit") && generation == 0 { -1 } else { generation };
        format!("{verb} {group} {settings}{member} generation={generation}")
    })
}

/// Checks the invariants of groups, such as that each generation of a group has one leader.
#[derive(Default)]
pub struct Leaders {
    leaders: BTreeMap<(Life, i32), String>,
    asked_in: BTreeMap<RequestId, Life>,
    deaths: BTreeMap<String, usize>,
    /// The state that results from replaying every record written so far, even those of uncommitted transactions.
    written: State,
}

/// Identifies one incarnation of a group: its id, and how many times it was deleted before. Generation ids restart when
/// a group is deleted, and also when a coordinator loads the log and finds no record of the group.
type Life = (String, usize);

impl Witness<Groups> for Leaders {
    /// Checks that no partition or active task has two owners.
    fn check(&self, state: &State) {
        for (group, stored) in state.groups() {
            let members = stored.consumer.iter().flat_map(|group| group.members());
            let mut owned = BTreeSet::new();
            for (id, member) in members {
                for partition in member.held() {
                    assert!(owned.insert(partition), "{partition:?} of {group} has two owners, {id} is the second");
                }
            }
            let threads = stored.streams.iter().flat_map(|group| group.members());
            let mut active = BTreeSet::new();
            for (id, member) in threads {
                for task in member.held().filter(|task| task.role == Role::Active) {
                    assert!(active.insert(task), "{task:?} of {group} has two owners, {id} is the second");
                }
            }
        }
    }

    fn asked(&mut self, id: RequestId, request: &Request) {
        let group = request.group_id().map(ToString::to_string).unwrap_or_default();
        let deaths = *self.deaths.entry(group.clone()).or_default();
        self.asked_in.insert(id, (group, deaths));
    }

    fn saw(&mut self, seen: &Seen) {
        if let Seen::Wrote(record) = seen {
            self.check_kinds(record);
        }
        match seen {
            Seen::Responded(id, RequestOutcome::Reply(reply)) => self.check_leader(*id, reply),
            Seen::Wrote(Record::Group { group, value: None }) => {
                *self.deaths.entry(group.to_string()).or_default() += 1;
            }
            Seen::NotWritten(_) | Seen::Reloaded => self.deaths.values_mut().for_each(|deaths| *deaths += 1),
            _ => {}
        }
    }
}

impl Leaders {
    /// Checks after each record that no group id has records of two group types. Kafka could not load the log
    /// otherwise.
    fn check_kinds(&mut self, record: &Record) {
        self.written.replay(record);
        for (id, group) in self.written.groups() {
            let kinds = [group.metadata.is_some(), group.consumer.is_some(), group.streams.is_some()];
            assert!(kinds.into_iter().filter(|is| *is).count() <= 1, "{id} is of two kinds after {record:?}");
        }
    }

    fn check_leader(&mut self, id: RequestId, reply: &Reply) {
        let Reply::JoinGroup(join) = reply else { return };
        if join.error_code == 0 && !join.members.is_empty() && !join.skip_assignment {
            let generation = (self.asked_in[&id].clone(), join.generation_id);
            let leader = self.leaders.entry(generation.clone()).or_insert_with(|| join.leader.to_string());
            assert_eq!(*leader, *join.leader, "two leaders in {generation:?}");
        }
    }
}
