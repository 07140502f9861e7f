//! The incidents in a browser. `SCREENSHOTS=DIRECTORY` keeps a picture of each page in both themes.

use base64::prelude::{BASE64_STANDARD, Engine};
use raftsman_client::{ShareConsumer, ShareOptions};
use raftsman_testkit::{Need, ProcessCluster, require};
use serde_json::json;

use super::rig::{Library, Stage};
use crate::compat::browser::Browser;
use crate::compat::console_reading::{assert_is_text, show};
use crate::queues::rig::{job, options, submit, work};

const MARKUP: &str = "<img/src=x/onerror=document.title='owned'>";

fn see(browser: &mut Browser, name: &str, words: &[&str]) {
    words.iter().for_each(|words| browser.wait_for(words));
    assert_is_text(browser);
    let Some(directory) = std::env::var_os("SCREENSHOTS") else { return };
    for theme in ["light", "dark"] {
        browser.evaluate(&format!("document.documentElement.dataset.theme = '{theme}'"));
        let picture = browser.call("Page.captureScreenshot", json!({ "captureBeyondViewport": true }));
        let bytes = BASE64_STANDARD.decode(picture["data"].as_str().expect("text")).expect("base64");
        std::fs::write(std::path::Path::new(&directory).join(format!("{name}-{theme}.png")), bytes)
            .expect("it can be written");
    }
}

#[test]
#[ignore = "needs Chromium and Python"]
fn a_browser_finds_the_guilty_clients() {
    require(&[Need::Chromium, Need::Python]);
    let mut cluster = ProcessCluster::prepare(&options(1, &[("group.min.session.timeout.ms", "3000")]));
    let console = cluster.node(1).free_address();
    cluster.node(1).set("console.listener", &console.to_string());
    cluster.start_nodes();
    let stage = Stage::on(cluster, Library::Librdkafka);
    let side = &stage.side;
    side.create_topic("orders", 1, &[]);
    side.create_topic("uploads", 1, &[("max.message.bytes", "50000")]);
    side.write("orders", &vec!["x"; 100].join(" "));
    let timeouts = "max.poll.interval.ms=3000 session.timeout.ms=3000 heartbeat.interval.ms=500";
    let _slow = stage.start(&format!("slow orders group.id=billing client.id={MARKUP} {timeouts}"));
    let _forgotten =
        stage.start_ready("forget orders client.id=teller transactional.id=till-7 transaction.timeout.ms=600000");
    let _reader = stage.start_ready("consume orders group.id=ledger client.id=ledger-1");
    drop(stage.start_ready("oversized uploads client.id=importer"));

    side.run("queues create jobs -p 1 --backoff 1h --job-timeout 5m");
    submit(side, [job(0)]);
    work(side, 1, "--release");
    submit(side, [job(0)]);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let _worker = runtime.block_on(async {
        let client = side
            .0
            .connect(raftsman_client::ClientOptions { client_id: "worker-1".into(), ..Default::default() })
            .await
            .unwrap();
        let mut worker = ShareConsumer::new(
            client,
            vec!["jobs".into()],
            ShareOptions { group_id: "jobs".into(), ..Default::default() },
        );
        while worker.poll(std::time::Duration::from_secs(1)).await.unwrap().is_empty() {}
        worker
    });

    let browser = &mut Browser::start();
    browser.open(&format!("http://{console}/#/"));
    browser.click("Clients");
    see(browser, "clients", &["importer at 127.", "MESSAGE_TOO_LARGE", "disconnected", MARKUP]);
    browser.fill("Group", "ledger");
    see(browser, "filtered", &["1 client", "ledger-1"]);
    show(browser, "#/topics/uploads", &[]);
    see(browser, "topic", &["1 write to uploads rejected with MESSAGE_TOO_LARGE"]);
    browser.click("See the topic’s clients.");
    see(browser, "writers", &["Write smaller records"]);
    show(browser, "#/queues/jobs", &[]);
    see(browser, "queue", &["Retrying jobs", "jobs-0 at 0", "Running jobs", "jobs-0 at 1", "worker-1 at 127."]);
    show(browser, "#/groups/ledger", &[]);
    see(browser, "blocked", &["Transaction till-7 of teller at 127.", "orders-0 at offset 100"]);
    show(browser, "#/groups/billing", &[]);
    see(browser, "history", &[&format!("{MARKUP} at 127."), "max.poll.interval.ms (3 s)", "rebalanced"]);
    // A node that responds late is no fault of the page.
    browser.complaints.retain(|complaint| !complaint.contains("502"));
    assert_eq!(browser.complaints, Vec::<String>::new());
}
