//! The schema registry: lookups by id, and the time to load many versions. Another registry can be
//! measured on the same `_schemas`, while the node's own is off. The lookups come from `wrk`.

use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::process::Command;
use std::time::{Duration, Instant};

use clap::value_parser;
use futures::future::try_join_all;
use raftsman_protocol::messages::produce::ProduceRequest;
use raftsman_records::{BatchBuilder, Compression, NO_TIMESTAMP};
use raftsman_testkit::{
    ClusterOptions, ENDS_WITH_PARENT, Identity, ProcessCluster, WAIT_TIMEOUT, free_ports, http, try_wait_until,
};

use crate::connection::{block_on, connect, write};
use crate::growth::requests::produce;
use crate::meter::memory_mib;
use crate::processes::{Running, numbers, output, start_cluster};
use crate::report::{Result, figure, median, spread};
use crate::setup::create_small_topic;

const TOPIC: &str = "_schemas";
const LISTENER: &str = "schema.registry.listener";
/// Lookups are compared at this size, because some registries get slower as they grow.
const FEW_VERSIONS: u32 = 100;
const VERSIONS_OF_A_SUBJECT: u32 = 10;
const IN_FLIGHT: u32 = 100;
const RUNS: usize = 3;

#[derive(clap::Args)]
pub struct Options {
    #[arg(long, default_value_t = 100_000, value_parser = value_parser!(u32).range(i64::from(FEW_VERSIONS)..=10_000_000))]
    versions: u32,
    /// The length of each run of lookups
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u32).range(1..))]
    seconds: u32,
    /// A shell command that runs another registry as one process, on $BOOTSTRAP_SERVERS and at
    /// 127.0.0.1:$PORT
    #[arg(long, value_name = "COMMAND")]
    other: Option<String>,
    /// How many seconds the other registry gets to load all versions
    #[arg(long = "patience", default_value_t = 300)]
    max_wait: u64,
}

pub fn run(options: &Options) -> Result {
    Command::new("wrk").output().map_err(|error| format!("this benchmark needs the program wrk: {error}"))?;
    let mut cluster = start_cluster(ClusterOptions::new(1, &[("log.durability", "written")]));
    create_schemas_topic(&cluster);
    fill(&cluster, 0..FEW_VERSIONS)?;
    compare_lookups(&mut cluster, options)?;
    restart_without_registry(&mut cluster);
    fill(&cluster, FEW_VERSIONS..options.versions)?;
    compare_loading(&mut cluster, options)
}

fn compare_lookups(cluster: &mut ProcessCluster, options: &Options) -> Result {
    let mut others = None;
    if let Some(command) = &options.other {
        let (_running, address) = start_other(cluster, command, FEW_VERSIONS, WAIT_TIMEOUT)?
            .ok_or("the other registry does not serve the schemas at 127.0.0.1:$PORT")?;
        others = Some(lookups(address, FEW_VERSIONS, options)?);
    }
    let (address, _) = restart_with_registry(cluster, FEW_VERSIONS)?;
    let ours = lookups(address, FEW_VERSIONS, options)?;
    figure(&format!("{FEW_VERSIONS} versions: lookups by id"), spread(ours.clone(), "/s"), "");
    if let Some(others) = others {
        figure("  the other registry", spread(others.clone(), "/s"), "");
        figure("  ratio", format!("{:.1} ×", median(ours) / median(others)), "10 ×");
    }
    Ok(())
}

fn compare_loading(cluster: &mut ProcessCluster, options: &Options) -> Result {
    let versions = options.versions;
    let starts = (0..RUNS).map(|_| restart_with_registry(cluster, versions)).collect::<Result<Vec<_>>>()?;
    let times = starts.iter().map(|(_, time)| time.as_secs_f64() * 1e3).collect();
    figure(&format!("{versions} versions: start of the node to the last id"), spread(times, "ms"), "2000 ms");
    figure("  memory of the node", format!("{:.1} MiB", median(memory_mib(cluster))), "");
    figure("  lookups by id", spread(lookups(starts[RUNS - 1].0, versions, options)?, "/s"), "");
    restart_without_registry(cluster);
    figure("  memory with the registry off", format!("{:.1} MiB", median(memory_mib(cluster))), "");
    if let Some(command) = &options.other {
        let begin = Instant::now();
        let other = start_other(cluster, command, versions, Duration::from_secs(options.max_wait))?;
        let time = format!("{}{:.1} s", if other.is_none() { "over " } else { "" }, begin.elapsed().as_secs_f64());
        figure("  start of the other registry to the last id", time, "");
    }
    Ok(())
}

pub fn create_schemas_topic(cluster: &ProcessCluster) {
    create_small_topic(cluster, TOPIC, &[("cleanup.policy", "compact")]);
}

/// Writes a version as registries do, in a batch of its own. All texts must be ASCII.
pub fn registration(subject: &str, version: u32, id: u32, schema: &str) -> ProduceRequest {
    let version = format!(r#""subject":"{subject}","version":{version}"#);
    let key = format!(r#"{{"keytype":"SCHEMA",{version},"magic":1}}"#);
    let value = format!(r#"{{{version},"id":{id},"schema":{schema:?},"deleted":false}}"#);
    let mut batch = BatchBuilder::new(Compression::None);
    batch.append(NO_TIMESTAMP, Some(key.as_bytes()), Some(value.as_bytes()), &[]);
    produce(TOPIC, 1, batch)
}

/// Each version has its own Avro schema of about 500 bytes. Its id is its index plus one.
fn fill(cluster: &ProcessCluster, indexes: Range<u32>) -> Result {
    let request = |index: u32| {
        let (subject, version) = (index / VERSIONS_OF_A_SUBJECT, index % VERSIONS_OF_A_SUBJECT + 1);
        let field = |number| format!(r#"{{"name":"field{number}","type":["null","string"],"default":null}}"#);
        let fields = Vec::from_iter((0..version + 2).map(field)).join(",");
        let schema = format!(r#"{{"type":"record","name":"Order{subject}","fields":[{fields}]}}"#);
        registration(&format!("orders-{subject}-value"), version, index + 1, &schema)
    };
    block_on(async {
        let connection = connect(cluster.nodes[0].client_address, &Identity::default()).await?;
        for first in indexes.clone().step_by(IN_FLIGHT as usize) {
            let requests = Vec::from_iter((first..indexes.end.min(first + IN_FLIGHT)).map(request));
            try_join_all(requests.iter().map(|request| write(&connection, request))).await?;
        }
        Ok(())
    })
}

/// Returns the registry's address, and the time from the node's start until it serves the id.
fn restart_with_registry(cluster: &mut ProcessCluster, id: u32) -> Result<(SocketAddr, Duration)> {
    let node = cluster.node(1);
    let address = node.free_address();
    node.stop(WAIT_TIMEOUT);
    node.set(LISTENER, &address.to_string());
    let begin = Instant::now();
    node.start();
    try_wait_until("the registry to load", WAIT_TIMEOUT, || serves(address, id))?;
    Ok((address, begin.elapsed()))
}

fn restart_without_registry(cluster: &mut ProcessCluster) {
    cluster.node(1).stop(WAIT_TIMEOUT);
    cluster.node(1).unset(LISTENER);
    cluster.start_nodes();
    cluster.tools().wait_until_in_sync(TOPIC, 1);
}

/// `None` if it does not serve the id in time.
fn start_other(
    cluster: &ProcessCluster,
    command: &str,
    id: u32,
    max_wait: Duration,
) -> Result<Option<(Running, SocketAddr)>> {
    let [address] = free_ports(Ipv4Addr::LOCALHOST);
    let mut shell = Command::new("env");
    shell.args(ENDS_WITH_PARENT).args(["sh", "-c", &format!("exec env {command} >&2")]);
    shell.envs([("BOOTSTRAP_SERVERS", cluster.bootstrap_servers()), ("PORT", address.port().to_string())]);
    let (mut running, begin) = (Running(shell.spawn()?), Instant::now());
    while !serves(address, id) {
        if let Some(status) = running.0.try_wait()? {
            return Err(format!("the other registry ended with {status}").into());
        }
        if begin.elapsed() > max_wait {
            return Ok(None);
        }
        // Asking more often would slow its loading.
        std::thread::sleep(Duration::from_millis(250));
    }
    Ok(Some((running, address)))
}

fn serves(address: SocketAddr, id: u32) -> bool {
    http::Request::get(&format!("/schemas/ids/{id}")).try_send(address).is_ok_and(|response| response.status == 200)
}

/// The responses per second in each run.
fn lookups(address: SocketAddr, id: u32, options: &Options) -> Result<Vec<f64>> {
    let mut wrk = Command::new("wrk");
    wrk.args(["--threads", "1", "--connections", "16", "--timeout", "60", "--duration", &options.seconds.to_string()]);
    wrk.arg(format!("http://{address}/schemas/ids/{id}"));
    let rate = |_| {
        let printed = output(&mut wrk)?;
        if printed.contains("Non-2xx") || printed.contains("Socket errors") {
            return Err(format!("lookups have failed:\n{printed}").into());
        }
        let [rate] = numbers(printed.lines().find(|line| line.starts_with("Requests/sec")).unwrap_or_default())?;
        Ok(rate)
    };
    (0..RUNS).map(rate).collect()
}
