//! Tests that floods stay within their budgets, that established clients keep working, and that the estimates are close
//! to the allocated memory.

use raftsman_coordinator::groups::CoordinatorConfig;
use raftsman_coordinator::runtime::{Budget, Machine, TransactionEnd};
use raftsman_coordinator::share_state::{self, Action, Key, ShareState};
use raftsman_coordinator::transactions::{Call, CallResult, TransactionCoordinatorConfig, Transactions};
use raftsman_metadata::{ConfigResource, MetadataImage};
use raftsman_types::{ErrorCode, ProducerId, Uuid};

use crate::harness::script::Line;
use crate::harness::{Bench, BenchOf, RequestOutcomeOf, SeenOf, consumer, transactions};
use crate::memory::retained;

const LIMIT: usize = 512 << 10;
const RESERVE: usize = 4 << 20;

/// Requests that add state. `{}` stands for a number that differs each time, and `{long}` for 4,000 bytes.
const FLOODS: [&str; 18] = [
    "commit g{} offsets=t-0:1",
    "commit g{}{long} offsets=t-0:1",
    "commit g offsets=t-{}0:1,t-{}1:1,t-{}2:1,t-{}3:1,t-{}4:1",
    "commit g offsets=t-{}:1 metadata={long}",
    "commit-in g{} offsets=t-0:1,t-1:1",
    "join g{} v=5 protocols=range:A",
    "join g{} v=3 protocols=range:A",
    "join g v=3 protocols=range:{long}",
    "join g v=5 instance=i{} protocols=range:A",
    "beat g{} member=a topics=t",
    "beat g{}{long} member=a topics=t",
    "beat g{} member=a regex=t.*",
    "beat g member=m{} topics=t",
    "beat g member=m{}{long} topics=t",
    "share-beat g{} member=a topics=t",
    "share-beat g member=m{} topics=t",
    "thread g{} member=a reads=t",
    "thread g member=m{} reads=t",
];

fn limited<M: Machine>(config: M::Config) -> BenchOf<M> {
    let mut bench = BenchOf::new(config);
    let topic = Line::parse("topic t partitions=12");
    bench.change_topics(consumer::change(&MetadataImage::default(), &topic).expect("a topic"));
    set_limits(&bench, LIMIT);
    bench
}

fn set_limits<M: Machine>(bench: &BenchOf<M>, bytes: usize) {
    Budget::ALL.into_iter().for_each(|budget| bench.budgets.set_limit(budget, Some(bytes)));
}

fn used<M: Machine>(bench: &BenchOf<M>) -> usize {
    Budget::ALL.into_iter().map(|budget| bench.budgets.used(budget)).sum()
}

fn admission<M: Machine>(bench: &mut BenchOf<M>, version: i16, request: &M::Request) -> Result<(), ErrorCode> {
    match bench.ask(version, "c", request).1[..] {
        [SeenOf::Responded(_, RequestOutcomeOf::Rejected(error))] => Err(error),
        _ => Ok(()),
    }
}

fn send(bench: &mut Bench, line: &str) -> Result<(), ErrorCode> {
    let line = Line::parse(&line.replace("{long}", &"x".repeat(4_000)));
    admission(bench, line.number("v", 1), &line.request().expect("a request"))
}

/// Sends `line` until it is rejected.
fn flood(line: &str, mut send: impl FnMut(&str) -> Result<(), ErrorCode>) -> ErrorCode {
    let rejection = (1..10_000).find_map(|number| send(&line.replace("{}", &number.to_string())).err());
    rejection.unwrap_or_else(|| panic!("{line} is never rejected"))
}

/// Returns the memory that `fill` leaves in the shard, in percent of the estimate.
fn allocated_percent<M: Machine>(bench: &mut BenchOf<M>, fill: impl FnOnce(&mut BenchOf<M>)) -> usize {
    let ((), allocated) = retained(|| {
        fill(bench);
        (bench.log, bench.incidents, bench.calls) = Default::default();
    });
    100 * allocated / used(bench)
}

#[test]
fn every_flood_of_groups_or_offsets_is_stopped_and_released() {
    let percents = FLOODS.map(|line| {
        let mut config = CoordinatorConfig::default();
        config.share.max_size = usize::MAX;
        let mut bench: Bench = limited(config);
        let percent = allocated_percent(&mut bench, |bench| _ = flood(line, |line| send(bench, line)));
        let most = if line.contains("g{}") { LIMIT } else { LIMIT + RESERVE * 3 / 8 };
        assert!((LIMIT * 9 / 10..most * 6 / 5).contains(&used(&bench)), "{line}: {}", used(&bench));

        bench.end_transaction(ProducerId(1), TransactionEnd::Aborted);
        bench.pass_to(400_000);
        for group in Vec::from_iter(bench.shard.state().groups().map(|(id, _)| id.clone())) {
            assert_eq!(send(&mut bench, &format!("delete {group}")), Ok(()));
        }
        assert_eq!(used(&bench), 0, "{line}");
        assert_eq!(send(&mut bench, &line.replace("{}", "1")), Ok(()));
        (percent, line)
    });
    assert!(percents.iter().all(|(percent, _)| (25..=125).contains(percent)), "{percents:#?}");
}

#[test]
fn an_established_group_works_during_floods_and_far_above_the_budget() {
    let mut bench: Bench = limited(CoordinatorConfig::default());
    let work = |bench: &mut Bench| {
        for line in [
            "commit app offsets=t-0:1 metadata=abc",
            "commit-in app offsets=t-0:2",
            "beat app member=a topics=t",
            "beat app member=a epoch=-1",
        ] {
            let written = bench.log.len();
            assert_eq!(send(bench, line), Ok(()), "{line}");
            assert!(bench.log.len() > written, "{line}");
        }
        bench.end_transaction(ProducerId(1), TransactionEnd::Committed);
    };
    work(&mut bench);
    set_limits(&bench, 2 * RESERVE);
    for (line, error) in [
        ("commit g{} offsets=t-0:1 metadata={long}", ErrorCode::ThrottlingQuotaExceeded),
        ("commit g{} offsets=t-1:1 metadata={long}", ErrorCode::CoordinatorLoadInProgress),
        ("beat g{} member=a{long} topics=t", ErrorCode::GroupMaxSizeReached),
        ("beat g1 member=m{}{long} topics=t", ErrorCode::GroupMaxSizeReached),
    ] {
        assert_eq!(flood(line, |line| send(&mut bench, line)), error);
        work(&mut bench);
    }
    // A broker with much less memory takes over.
    let before = used(&bench);
    bench.budgets = Default::default();
    set_limits(&bench, LIMIT);
    bench.reload();
    assert_eq!(used(&bench), before);
    work(&mut bench);
    assert_eq!(send(&mut bench, "commit app offsets=t-1:1"), Ok(()));
    assert_eq!(send(&mut bench, "commit new offsets=t-1:1"), Err(ErrorCode::ThrottlingQuotaExceeded));
}

#[test]
fn groups_that_join_before_they_commit_leave_the_reserve_to_established_groups() {
    let mut bench: Bench = limited(CoordinatorConfig::default());
    bench.budgets.set_limit(Budget::Groups, Some(usize::MAX));
    assert_eq!(send(&mut bench, "commit app offsets=t-0:1"), Ok(()));
    for number in 1..400 {
        assert_eq!(send(&mut bench, &format!("beat g{number} member=a topics=t")), Ok(()));
        assert_eq!(send(&mut bench, &format!("beat g{number} member=a epoch=-1")), Ok(()));
    }
    let error = flood("commit g{} offsets=t-0:1 metadata={long}", |line| send(&mut bench, line));
    assert_eq!(error, ErrorCode::CoordinatorLoadInProgress);
    assert!((LIMIT..=LIMIT + RESERVE / 4).contains(&bench.budgets.used(Budget::Offsets)));
    for line in
        ["commit app offsets=t-1:1,t-2:1 metadata={long}", "commit-in app offsets=t-3:1", "beat app member=a topics=t"]
    {
        assert_eq!(send(&mut bench, line), Ok(()), "{line}");
    }
    assert_eq!(send(&mut bench, "join new v=5 protocols=range:A"), Err(ErrorCode::ThrottlingQuotaExceeded));
    for line in ["beat new member=a topics=t", "share-beat new member=a topics=t", "thread new member=a reads=t"] {
        let error = send(&mut bench, line).expect_err(line);
        let reply = Line::parse(line).request().expect("a request").rejection(1, error);
        assert!(format!("{reply:?}").contains("offsets.max.bytes"), "{reply:?}");
    }
}

#[test]
fn only_new_transactional_ids_are_rejected_until_others_expire() {
    let send = |bench: &mut BenchOf<Transactions>, line: &str| {
        let admitted = admission(bench, 4, &transactions::request(&Line::parse(line)).expect("a request"));
        if let Some(Call::ProducerId(id)) = bench.calls.pop() {
            bench.respond_to_call(CallResult::ProducerId(id, Ok(ProducerId(7))));
        }
        admitted
    };
    for suffix in [String::new(), "x".repeat(4_000)] {
        let mut bench = limited(TransactionCoordinatorConfig {
            id_expiration_ms: 1_000,
            ..TransactionCoordinatorConfig::default()
        });
        let percent = allocated_percent(&mut bench, |bench| {
            let error = flood(&format!("init t{{}}{suffix}"), |line| send(bench, line));
            assert_eq!(error, ErrorCode::ThrottlingQuotaExceeded);
        });
        assert!((50..=125).contains(&percent) && used(&bench) <= LIMIT, "{percent}");
        assert_eq!(send(&mut bench, &format!("init t1{suffix}")), Ok(()));
        assert_eq!(send(&mut bench, &format!("add t1{suffix} producer=7.1 partitions=t-0,t-1")), Ok(()));
        assert_eq!(bench.log.len(), 2);
        bench.pass_to(3_700_000);
        assert_eq!(send(&mut bench, &format!("init new{suffix}")), Ok(()));
    }
}

#[test]
fn only_new_share_partitions_are_rejected() {
    let mut bench = limited::<ShareState>(());
    let mut send = |group: &str, action| {
        let key = Key { topic: Uuid([1; 16]), partition: 0, group: group.to_owned().into() };
        admission(&mut bench, 0, &share_state::Request { key, action })
    };
    let read = |leader_epoch| Action::Read { leader_epoch };
    assert_eq!(flood("g{}", |group| send(group, read(1))), ErrorCode::ThrottlingQuotaExceeded);
    assert_eq!([send("g1", read(2)), send("g1", Action::Delete), send("h1", read(1))], [Ok(()); 3]);
    assert!(used(&bench) > LIMIT, "admitted groups use the reserve");
}

/// Expects state from time 0 with a static retention of one minute. `minute` is in the unit of `setting`.
fn check_dynamic_retention<M: Machine>(mut bench: BenchOf<M>, setting: &str, minute: u64) {
    let set_minutes = |bench: &mut BenchOf<M>, minutes: u64| {
        let mut image = MetadataImage::default();
        let settings = std::sync::Arc::make_mut(image.configs.entry(ConfigResource::cluster()).or_default());
        settings.insert(setting.into(), (minutes * minute).to_string().into());
        bench.change_topics(image);
    };
    set_minutes(&mut bench, 1_000);
    bench.reload();
    bench.pass_to(125 * 60_000);
    set_minutes(&mut bench, 126);
    bench.pass_to(125 * 60_000 + 1_000);
    assert!(used(&bench) > 0, "the state has expired too early");
    set_minutes(&mut bench, 125);
    bench.pass_to(125 * 60_000 + 2_000);
    assert_eq!(used(&bench), 0);
}

#[test]
fn a_dynamic_expiration_frees_transactional_ids_immediately_but_never_early() {
    let mut bench =
        limited::<Transactions>(TransactionCoordinatorConfig { id_expiration_ms: 60_000, ..Default::default() });
    bench.ask(4, "c", &transactions::request(&Line::parse("init t")).expect("a request"));
    bench.respond_to_call(CallResult::ProducerId("t".into(), Ok(ProducerId(7))));
    check_dynamic_retention(bench, "transactional.id.expiration.ms", 60_000);
}

#[test]
fn a_dynamic_retention_frees_offsets_immediately_but_never_early() {
    let mut bench: Bench = limited(CoordinatorConfig { offsets_retention_ms: 60_000, ..Default::default() });
    assert_eq!(send(&mut bench, "commit g offsets=t-0:1"), Ok(()));
    check_dynamic_retention(bench, "offsets.retention.minutes", 1);
}
