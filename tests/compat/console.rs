//! The console in a browser, on a cluster that loses a node.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use raftsman_client::{Client, ClientOptions, Producer, ProducerOptions, ProducerRecord};
use raftsman_testkit::{ClusterOptions, Need, ProcessCluster, Tools, WAIT_TIMEOUT, require, wait_until};
use serde_json::json;

use crate::compat::browser::Browser;
use crate::compat::{console_fields, console_reading as reading};
use crate::links::rig;

/// Limit for the page to show a lost node. A notification takes a fraction of a second on an idle
/// machine, and the page's own polling is slower than this limit.
const SOON: Duration = Duration::from_secs(15);
/// Markup that would run if it became a part of the page.
pub const HOSTILE: &str = "<img src=x onerror=\"document.title='owned'\"><script>document.title='owned'</script>";

/// An integer that JavaScript cannot represent, so a page that parsed it would show another number.
const LARGE: u64 = 9_007_199_254_740_993;

/// Starts a cluster whose first node has a console. Returns the console's address.
fn start_cluster() -> (ProcessCluster, String) {
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::default());
    let console = cluster.node(1).free_address();
    for node in &mut cluster.nodes {
        node.set("console.listener", if node.id == 1 { console.to_string() } else { "none".to_owned() }.as_str());
        node.set("console.write.enable", "true");
        node.start();
    }
    cluster.wait_until_listening();
    cluster.wait_until_complete();
    (cluster, format!("http://{console}/"))
}

/// Writes 600 orders and, a second newer, a hostile record. Records of the same millisecond are in
/// no order.
async fn write_records(bootstrap: &str) {
    let client = Client::connect(bootstrap, ClientOptions::default()).await.expect("the cluster answers");
    let producer = Producer::new(client, ProducerOptions::default());
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("it is later than 1970").as_millis() as i64;
    let record = |timestamp_ms: i64, key: String, value: String| ProducerRecord {
        timestamp_ms: Some(timestamp_ms),
        topic: "orders".into(),
        key: Some(key.into()),
        value: Some(value.into()),
        headers: vec![(HOSTILE.to_owned(), Some(HOSTILE.into()))],
        ..ProducerRecord::default()
    };
    let orders = (0..600).map(|n| {
        record(
            now - 1_000,
            format!("customer-{}", n % 40),
            json!({ "order": format!("A-{n:04}"), "cents": LARGE }).to_string(),
        )
    });
    let mut deliveries = Vec::new();
    for order in orders.chain([record(now, HOSTILE.to_owned(), HOSTILE.to_owned())]) {
        deliveries.push(producer.send(order).await.expect("the topic is there"));
    }
    for delivery in deliveries {
        delivery.await.expect("the record is acknowledged");
    }
}

fn shows_a_link_and_its_dead_source(cluster: &ProcessCluster, browser: &mut Browser) {
    browser.click("Links");
    browser.wait_for("There are no cluster links");
    let (mut source, old) = rig::start(&[]);
    old.write("mirrored", "a");
    let new = rig::Side(cluster.access());
    new.follow(&old, "--no-schemas");
    browser.wait_until(r"/mirrored\s+following/.test(document.body.innerText)");
    source.kill_all_at_once();
    browser.wait_until(r"/mirrored\s+unavailable[\s1]+unknown/.test(document.body.innerText)");
    browser.click("Cluster");
    browser.wait_for("A cluster link needs attention");
    new.run("link failover east");
}

#[test]
#[ignore = "needs Chromium"]
fn a_browser_finds_records_and_sees_a_node_die() {
    require(&[Need::Chromium]);
    let (mut cluster, address) = start_cluster();
    let bootstrap = cluster.bootstrap_servers();
    cluster.tools().create_topic("orders", 3, 3);
    cluster.tools().create_topic("invoices", 1, 3);
    let runtime = tokio::runtime::Runtime::new().expect("a runtime can be made");
    runtime.block_on(write_records(&bootstrap));

    let mut browser = Browser::start();
    browser.open(&address);
    browser.wait_for("All is well");
    browser.click("Topics");
    browser.wait_for("invoices");
    browser.type_into("Filter by name", "ORD");
    browser.wait_until("!document.body.innerText.includes('invoices')");
    browser.click("orders");

    // The newest record is the hostile one.
    browser.wait_for("<img src=x onerror=");
    browser.type_into("Search keys, values and headers", "a-0042");
    browser.wait_for("1 record found in 601 records");
    browser.evaluate("document.querySelector('.rows button').click()");
    browser.wait_for("\"order\": \"A-0042\"");
    browser.wait_for(&format!("\"cents\": {LARGE}"));
    reading::assert_is_text(&mut browser);

    reading::reads_records_without_schemas(&cluster, &runtime, &mut browser);
    console_fields::exports_and_resends_exactly(&cluster, &runtime, &mut browser);
    reading::tells_what_became_of_transactions(&cluster, &runtime, &mut browser);
    reading::reads_and_writes_with_schemas(&cluster, &runtime, &mut browser);
    shows_a_link_and_its_dead_source(&cluster, &mut browser);

    browser.click("Cluster");
    browser.wait_for("All is well");
    let killed = Instant::now();
    cluster.node(3).kill();
    browser.wait_for("Broker 3 is down");
    let seen = killed.elapsed();
    eprintln!("the page showed the killed node after {} ms", seen.as_millis());
    assert!(seen < SOON, "{seen:?}");
    browser.wait_for("The quorum survives no further failure");
    cluster.node(3).start();
    browser.wait_for("All is well");
    // A node that responds late is no fault of the page.
    browser.complaints.retain(|complaint| !complaint.contains("502"));
    assert_eq!(browser.complaints, Vec::<String>::new());

    // A restarted node receives all metadata again, and must not show it as recent events.
    // The page lists only the latest events, so the topic has to be new.
    cluster.tools().create_topic("recent", 1, 3);
    browser.wait_for("was created");
    cluster.node(1).kill();
    cluster.node(1).start();
    let restarted = Tools::at(cluster.access().at(cluster.nodes[0].client_address));
    wait_until("node 1 to serve clients", WAIT_TIMEOUT, || restarted.describe("trips").is_ok());
    browser.wait_until("!document.body.innerText.includes('was created')");

    // Without a quorum, nothing fences the node that dies last.
    cluster.node(2).kill();
    cluster.node(3).kill();
    browser.wait_for("The state of the cluster is unknown");
    browser.wait_for("1 of 3 up");
}
