//! Settings at their extremes, and tight limits of the process. Either default applications work, or the node rejects
//! the setting, or `health` fails.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use raftsman_client::{
    Client, ClientError, ClientOptions, ConsumerOptions, GroupConsumer, GroupOptions, NewTopic, OffsetReset, Producer,
    ProducerOptions, ProducerRecord, TransactionOptions, TransactionalProducer,
};
use raftsman_settings::{ConfigKey, ConfigKind};
use raftsman_testkit::{ClusterOptions, ProcessCluster};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use tokio::time::{sleep, timeout};

use super::check::Check;

const TOPIC: &str = "orders";
/// Twice the time after which `health` reports failing requests.
const VERDICT_TIMEOUT: Duration = Duration::from_secs(60);
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(15);
const PARALLEL_NODES: usize = 6;

type Setting = (&'static str, String);

#[derive(Debug, Default)]
struct Trial {
    settings: Vec<Setting>,
    open_files: Option<u64>,
    memory_bytes: Option<usize>,
}

fn extremes() -> Vec<Setting> {
    let of_key = |key: &'static ConfigKey| {
        let values = match key.kind {
            ConfigKind::Boolean => vec![(key.default != Some("true")).to_string()],
            ConfigKind::Short { min, max }
            | ConfigKind::Int { min, max }
            | ConfigKind::IntOr { min, max, .. }
            | ConfigKind::Long { min, max } => {
                let mut values = vec![min, 0.max(min), 1.max(min), max];
                values.dedup();
                values.iter().map(i64::to_string).collect()
            }
            _ => Vec::new(),
        };
        values.into_iter().filter(|value| key.default != Some(value)).map(|value| (key.name, value))
    };
    // The test's cluster sets the node's identity. A delay of any length works as it was asked for.
    let excluded = ["node.id", "broker.id", "group.initial.rebalance.delay.ms"];
    let keys = ConfigKey::of_nodes().filter(|key| key.has_effect && !excluded.contains(&key.name));
    keys.flat_map(of_key).collect()
}

/// Writes, reads in a group, commits, and commits a transaction.
async fn use_cluster(client: Client) -> Result<(), ClientError> {
    let record = || ProducerRecord { topic: TOPIC.into(), value: Some("order".into()), ..ProducerRecord::default() };
    Producer::new(client.clone(), ProducerOptions::default()).send(record()).await?.await?;
    let options = TransactionOptions { transactional_id: "payments".to_owned(), ..TransactionOptions::default() };
    let mut producer = TransactionalProducer::start(client.clone(), options).await?;
    let mut transaction = producer.begin().await?;
    transaction.send(record()).await?.await?;
    transaction.commit().await?;
    let group = GroupOptions { group_id: "billing".to_owned(), ..GroupOptions::default() };
    let options = ConsumerOptions { offset_reset: OffsetReset::Earliest, ..ConsumerOptions::default() };
    let mut consumer = GroupConsumer::new(client.clone(), vec![TOPIC.into()], group, options);
    let source = Producer::new(client, ProducerOptions::default());
    loop {
        if let Some(received) = consumer.poll(Duration::from_millis(500)).await?.last() {
            consumer.processed(received);
            consumer.commit().await?;
            return consumer.close().await;
        }
        // Retention may have deleted the earlier records.
        source.send(record()).await?.await?;
    }
}

/// Restarts the applications until they have worked once. Reports each failure to `on_failure`.
async fn run_applications(servers: &str, mut on_failure: impl FnMut(String)) {
    let client = || Client::unconnected(servers, ClientOptions::default()).expect("the address is well formed");
    let topic = NewTopic { name: TOPIC.to_owned(), assignments: vec![vec![1]], ..NewTopic::default() };
    loop {
        let attempt = async {
            let created = client().create_topic(&topic, false).await;
            use_cluster(client()).await.map_err(|error| format!("{error}; creating the topic: {created:?}"))
        };
        match timeout(ATTEMPT_TIMEOUT, attempt).await {
            Ok(Ok(())) => return,
            Ok(Err(error)) => on_failure(error),
            Err(_) => on_failure("they hang".to_owned()),
        }
        sleep(Duration::from_millis(500)).await;
    }
}

/// Returns how the trial has ended, or else what is wrong.
fn run(trial: &Trial) -> Result<String, String> {
    let settings = Vec::from_iter(trial.settings.iter().map(|(key, value)| (*key, value.as_str())));
    let mut cluster =
        ProcessCluster::prepare(&ClusterOptions { open_files: trial.open_files, ..ClusterOptions::new(1, &settings) });
    let (access, servers) = (cluster.access(), cluster.bootstrap_servers());
    let node = cluster.node(1);
    trial.memory_bytes.inspect(|bytes| node.limit_memory(*bytes));
    node.allow_to_end();
    node.start();
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("it starts");
    let (failures, failed) = std::sync::mpsc::channel();
    let applications = runtime.spawn(async move { run_applications(&servers, |why| drop(failures.send(why))).await });
    let (began, mut failing_since, mut last_failure) = (Instant::now(), None, None);
    while !applications.is_finished() {
        if !node.is_running() {
            let (status, last_line) =
                (node.wait_for_exit(VERDICT_TIMEOUT), node.output().lines().last().map(str::to_owned));
            let names_cause = settings.iter().any(|(key, _)| node.output().contains(key)) || trial.open_files.is_some();
            let text = format!("the node has ended with {status}: {}", last_line.unwrap_or_default());
            return if status.code().is_some_and(|code| code > 0) && names_cause { Ok(text) } else { Err(text) };
        }
        last_failure = failed.try_iter().last().or(last_failure);
        let names_setting = |why: &&String| settings.iter().any(|(key, _)| why.contains(key));
        if let Some(why) = last_failure.as_ref().filter(|why| why.contains("PolicyViolation")).filter(names_setting) {
            return Ok(format!("a policy rejects the topic: {why}"));
        }
        // A node that is still starting fails the check, too.
        if last_failure.is_some() && began.elapsed() > ATTEMPT_TIMEOUT {
            let check = Check::run(&access, &[]);
            if !check.passed {
                return Ok(check.to_string());
            }
            if failing_since.get_or_insert_with(Instant::now).elapsed() > VERDICT_TIMEOUT {
                return Err(format!("{check}, although the applications fail: {last_failure:?}"));
            }
        }
        std::thread::sleep(Duration::from_millis(if last_failure.is_some() { 1_000 } else { 50 }));
    }
    Ok("the applications work".to_owned())
}

fn run_all(trials: &[Trial]) {
    let next = AtomicUsize::new(0);
    let work = || {
        let taken = std::iter::from_fn(|| trials.get(next.fetch_add(1, Ordering::Relaxed)));
        let outcomes = taken.map(|trial| (trial, run(trial))).inspect(|outcome| println!("{outcome:?}"));
        Vec::from_iter(outcomes.filter_map(|(trial, outcome)| Some(format!("{trial:?}: {}", outcome.err()?))))
    };
    let faults = std::thread::scope(|scope| {
        let workers = Vec::from_iter((0..PARALLEL_NODES).map(|_| scope.spawn(work)));
        Vec::from_iter(workers.into_iter().flat_map(|worker| worker.join().expect("no node crashes")))
    });
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

fn drawn(seeds: std::ops::Range<u64>) -> Vec<Trial> {
    let extremes = extremes();
    let draw = |seed| {
        let mut rng = StdRng::seed_from_u64(seed);
        Trial {
            settings: extremes.sample(&mut rng, 3).cloned().collect(),
            open_files: rng.random_bool(0.3).then(|| rng.random_range(64..512)),
            memory_bytes: rng.random_bool(0.3).then(|| rng.random_range(192..512) << 20),
        }
    };
    seeds.map(draw).collect()
}

#[test]
fn random_extremes_work_or_are_reported() {
    run_all(&drawn(0..12));
}

#[test]
#[ignore = "long: starts several hundred nodes"]
fn each_extreme_works_or_is_reported() {
    let only = std::env::var("ONLY_SETTINGS").unwrap_or_default();
    let selected = extremes().into_iter().filter(|(key, _)| only.is_empty() || only.split(',').any(|it| it == *key));
    let single = selected.map(|setting| Trial { settings: vec![setting], ..Trial::default() });
    run_all(&Vec::from_iter(single.chain(drawn(if only.is_empty() { 12..100 } else { 0..0 }))));
}
