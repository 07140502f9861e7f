//! How control traffic grows with the number of brokers. The counts come from the kernel, through `ss`.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::process::Command;
use std::time::Duration;

use raftsman_testkit::{ClusterOptions, ProcessCluster, ProcessNode, WAIT_TIMEOUT, http, try_wait_until};
use raftsman_types::TopicPartition;

use crate::meter::Meter;
use crate::processes::output;
use crate::report::{Result, figure};

const SETTLES: Duration = Duration::from_secs(3);
const MEASURED: Duration = Duration::from_secs(5);
const GROUPS: usize = 10;

pub fn run(counts: &[usize]) -> Result {
    for &count in counts {
        let options =
            ClusterOptions { dedicated_controllers: 3, ends_with_thread: true, ..ClusterOptions::new(count, &[]) };
        let mut cluster = ProcessCluster::prepare(&options);
        let pages = Vec::from_iter(cluster.nodes.iter().map(ProcessNode::free_address));
        cluster.nodes.iter_mut().zip(&pages).for_each(|(node, page)| node.set("health.listener", &page.to_string()));
        // With an equal share of a saturated machine, the active controller could not even respond to the heartbeats.
        cluster.nodes.iter_mut().for_each(|node| node.launch_through(&["nice", "-n", "15"]));
        cluster.start_nodes_in_turn();
        println!("{count} idle brokers without topics");
        measure(&cluster, &[])?;

        println!("{count} brokers with {count} partitions and {GROUPS} groups, scraped every {MEASURED:?}");
        let tools = cluster.tools();
        tools.create_topic("read", count, 3);
        let offsets = BTreeMap::from_iter(
            (0..count as i32).map(|partition| (TopicPartition { topic: "read".into(), partition }, 0)),
        );
        for group in 0..GROUPS {
            let commit = || tools.ask(async |client| client.alter_offsets(&format!("group-{group}"), &offsets).await);
            try_wait_until("a commit", WAIT_TIMEOUT, || commit().is_ok())?;
        }
        scrape(&pages);
        measure(&cluster, &pages)?;
        let before = scrape(&pages);
        figure("connections that a repeated scrape opens", (scrape(&pages) - before).to_string(), "0");
    }
    Ok(())
}

fn active_controller(cluster: &ProcessCluster) -> Result<i32> {
    Ok(cluster.tools().ask(async |client| client.describe_quorum().await)?.leader_id)
}

fn measure(cluster: &ProcessCluster, pages: &[SocketAddr]) -> Result {
    let active = active_controller(cluster)?;
    let controller = cluster.controllers.iter().find(|node| node.id == active).ok_or("no controller is active")?;
    std::thread::sleep(SETTLES);
    let before = accepted(controller)?;
    let meters = [Meter::of_nodes(cluster), Meter::of_processes(controller.process_id().as_slice())];
    scrape(pages);
    std::thread::sleep(MEASURED);
    let after = accepted(controller)?;
    let [of_brokers, of_controller] = meters.map(|meter| meter.read());
    if active_controller(cluster)? != active {
        return Err("the active controller has changed: run this on an idle machine".into());
    }
    let bytes: u64 = after.iter().map(|(ends, bytes)| bytes.saturating_sub(*before.get(ends).unwrap_or(&0))).sum();
    let connections = cluster.all_nodes().map(|node| Ok(accepted(node)?.len())).sum::<Result<usize>>()?;
    figure("TCP connections", connections.to_string(), "");
    figure(
        "into the active controller's listener",
        format!("{:.1} kB/s", bytes as f64 / 1e3 / of_controller.seconds),
        "",
    );
    let per_broker = of_brokers.percent_of_a_core() / cluster.nodes.len() as f64;
    figure(
        "CPU of a broker, and of the active controller",
        format!("{per_broker:.2} %, {:.1} %", of_controller.percent_of_a_core()),
        "",
    );
    Ok(())
}

/// The received bytes of each connection that a node has accepted. Each node listens on its own IP address.
fn accepted(node: &ProcessNode) -> Result<BTreeMap<String, u64>> {
    let host = node.client_address.ip().to_string();
    let sockets = output(Command::new("ss").args(["-tinHO", "state", "established", "src", &host]))?;
    let connection = |line: &str| {
        let bytes = line.split_whitespace().find_map(|word| word.strip_prefix("bytes_received:")?.parse().ok());
        (line.split_whitespace().skip(2).take(2).collect(), bytes.unwrap_or(0))
    };
    Ok(sockets.lines().map(connection).collect())
}

/// Returns how many connections the brokers have accepted since their start.
fn scrape(pages: &[SocketAddr]) -> u64 {
    let text = String::from_iter(pages.iter().map(|page| http::get(*page, "/metrics")));
    let samples =
        text.lines().filter(|line| line.starts_with("kafka_server_socket_server_metrics_connection_creation_total"));
    samples.filter_map(|line| line.rsplit(' ').next()?.parse::<u64>().ok()).sum()
}
