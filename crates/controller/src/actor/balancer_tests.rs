use raftsman_protocol::messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use raftsman_settings::node;
use raftsman_types::Caller;

use super::tests::{Bench, create, create_on, register};
use super::*;
use crate::decide::{Absences, Forwarded, KafkaRequest, LoadFigures, PlanRequest, propose_moves};
use crate::heartbeat::{SessionEvent, StreamId};

pub(super) fn switch_balancer(bench: &mut Bench, value: &str) {
    let (name, value) = (node::BALANCER_ENABLE.name().into(), Some(value.to_owned().into()));
    let configs = vec![AlterableConfig { name, config_operation: 0, value }];
    let resources = vec![AlterConfigsResource { resource_type: 4, resource_name: "".into(), configs }];
    let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
    let request = KafkaRequest::IncrementalAlterConfigs(request);
    let (sender, caller) = (bench.reference(1), Caller::NODE);
    bench.ask(Request::Forwarded(Box::new(Forwarded { sender, caller, version: 1, request, survey: None })));
    bench.commit_all();
}

/// Advances the clock by `ms` while brokers 1 and 2 send heartbeats. Returns the request of each `Effect::PlanMoves`.
fn plans_within(bench: &mut Bench, ms: u64) -> Vec<PlanRequest> {
    for _ in 0..ms / 500 {
        bench.now += 500;
        for broker in [1, 2] {
            let heartbeat = bench.beat(broker);
            bench.step(Event::Session(SessionEvent::Heartbeat { stream: StreamId(broker as u64), heartbeat }));
        }
        bench.step(Event::Tick);
        bench.commit_all();
    }
    let effects = std::mem::take(&mut bench.other).into_iter();
    effects.filter_map(|effect| if let Effect::PlanMoves(request) = effect { Some(*request) } else { None }).collect()
}

#[test]
fn the_balancer_plans_while_it_is_on_and_cancels_its_moves_when_it_is_switched_off() {
    let mut bench = Bench::with_broker();
    bench.ask(register(2));
    bench.commit_all();
    bench.unfence(2);
    for name in ["a", "b", "c", "d"] {
        let request = create(&bench, name);
        bench.ask(request);
        bench.commit_all();
    }
    assert_eq!(plans_within(&mut bench, 20_000), [], "it is off");

    switch_balancer(&mut bench, "true");
    let asked = plans_within(&mut bench, 20_000);
    assert_eq!(asked.len(), 1, "one plan at a time");
    let moves = propose_moves(&asked[0], &LoadFigures::default()).moves;
    assert!(!moves.is_empty());
    bench.step(Event::MovesPlanned(moves));
    bench.commit_all();
    assert!(!bench.log.balancer().moves.is_empty());

    switch_balancer(&mut bench, "false");
    assert!(bench.log.balancer().moves.is_empty());
    let mut states = bench.log.topics.values().flat_map(|topic| topic.partitions.values());
    assert!(states.all(|state| state.replicas == [BrokerId(1)]), "all moves are cancelled at once");
}

#[test]
fn concurrent_moves_follow_the_cluster_size_but_are_limited_for_each_broker() {
    for (loaded, empty, expected) in [(2, 2, 10), (10, 10, 40), (19, 1, 10), (1, 19, 10)] {
        let mut bench = Bench::with_broker();
        for id in 2..=loaded + empty {
            bench.ask(register(id));
            bench.commit_all();
            bench.unfence(id);
        }
        for index in 0..400 {
            bench.ask(create_on(&bench, &format!("t{index}"), &[1 + index % loaded]));
            bench.commit_all();
        }
        switch_balancer(&mut bench, "true");
        for _ in 0..2 {
            let request = PlanRequest { image: bench.log.clone(), absences: Absences::default(), max_disk_usage: 95 };
            bench.step(Event::MovesPlanned(propose_moves(&request, &LoadFigures::default()).moves));
            bench.commit_all();
            assert_eq!(bench.log.balancer().moves.len(), expected, "{loaded} loaded and {empty} empty brokers");
        }
    }
}

#[test]
fn static_balancer_settings_apply_until_dynamic_ones_are_set() {
    let mut bench = Bench::with_broker();
    let file = [(node::BALANCER_MAX_DISK_USAGE_PERCENT.name().to_owned(), "80".to_owned())];
    Arc::make_mut(&mut bench.actor.config).settings.file = file.into();
    plans_within(&mut bench, 5_000);
    assert_eq!(bench.log.balancer_max_disk_usage(), 95, "the balancer is off");

    switch_balancer(&mut bench, "true");
    plans_within(&mut bench, 5_000);
    assert_eq!(bench.log.balancer_max_disk_usage(), 80);

    Arc::make_mut(&mut bench.actor.config)
        .settings
        .file
        .insert(node::BALANCER_MAX_DISK_USAGE_PERCENT.name().to_owned(), "70".to_owned());
    plans_within(&mut bench, 5_000);
    assert_eq!(bench.log.balancer_max_disk_usage(), 80);
}
