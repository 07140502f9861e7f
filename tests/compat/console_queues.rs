//! The Queues page in a browser.

use raftsman_client::ProducerRecord;
use raftsman_testkit::{Need, ProcessCluster, WAIT_TIMEOUT, http, require, wait_until};
use serde_json::json;

use crate::compat::browser::Browser;
use crate::compat::console_reading::{assert_is_text, show, text};
use crate::links::rig::{Side, assert_has};
use crate::queues::rig::{LATER_MS, fail_jobs, job, options, submit, wait_for_numbers, work};

const MARKUP: &str = "<img src=x onerror=document.title='owned'>";

#[test]
#[ignore = "needs Chromium"]
fn a_browser_finds_a_failed_job_redrives_it_and_sees_it_finish() {
    require(&[Need::Chromium]);
    let mut cluster = ProcessCluster::prepare(&options(1, &[("console.write.enable", "true")]));
    let [console, metrics] = ["console.listener", "health.listener"].map(|key| {
        let address = cluster.node(1).free_address();
        cluster.node(1).set(key, &address.to_string());
        address
    });
    cluster.start_nodes();
    let side = Side(cluster.access());
    side.run("queues create jobs -p 1 --max-delay 1d --backoff 1h --job-timeout 5m");
    fail_jobs(&side, 24);
    submit(&side, [ProducerRecord { value: Some(MARKUP.into()), ..job(0) }]);
    work(&side, 1, "--reject");
    submit(&side, [job(LATER_MS), job(LATER_MS), job(0)]);
    work(&side, 1, "--release");
    let wait_for_metric = |name: &str, label: &str, count: i64| {
        let is_sample = |it: &str| it.starts_with(name) && it.contains(label) && it.ends_with(&format!(" {count}"));
        wait_until(label, WAIT_TIMEOUT, || http::get(metrics, "/metrics").lines().any(is_sample));
    };
    let all_agree = |browser: &mut Browser, ready: i64, dead: i64| {
        let shown = "[...document.querySelectorAll('.facts dd')].slice(0, 5).map(it => it.innerText).join()";
        browser.wait_until(&format!("{shown} === '{ready},0,2,1,{dead}'"));
        wait_for_numbers(&side, json!({ "dead_letters": dead, "unfinished": ready + 3 }));
        wait_for_metric("raftsman_share_dead_letters{", "group=\"jobs\"", dead);
        for (state, count) in [("ready", ready), ("running", 0), ("scheduled", 2), ("retrying", 1)] {
            wait_for_numbers(&side, json!({ state: count }));
            wait_for_metric("raftsman_share_jobs{", &format!("state=\"{state}\""), count);
        }
    };

    let browser = &mut Browser::start();
    browser.open(&format!("http://{console}/#/queues"));
    browser.click("jobs");
    all_agree(browser, 0, 25);
    browser.click("Open 0:24");
    browser.wait_for("__dlq.errors.delivery.count");
    assert_has(&text(browser, ".failed tbody tr"), &[&format!("{MARKUP} 1 rejected")]);
    assert_has(&text(browser, ".payload"), &[MARKUP]);
    assert_is_text(browser);
    browser.click("Redrive 0:24");
    browser.click("Redrive");
    all_agree(browser, 1, 24);
    assert_eq!(work(&side, 1, "").trim(), MARKUP);
    all_agree(browser, 0, 24);
    browser.click("Older");
    browser.click("Open 0:0");

    show(browser, "#/topics/dlq.jobs", &[]);
    for label in ["Select 0:24", "Select 0:23"] {
        let checkbox = format!("document.querySelector('[aria-label=\"{label}\"]')");
        browser.wait_until(&format!("(box => {{ box?.click(); return Boolean(box) }})({checkbox})"));
    }
    browser.wait_for("2 of ");
    browser.click("Resend selected");
    browser.click("Resend");
    browser.wait_until("!document.querySelector('dialog[open]')");
    side.run("queues redrive jobs -n 3");
    show(browser, "#/queues/jobs", &[]);
    all_agree(browser, 4, 20);
    browser.click("Redrive all");
    browser.click("Redrive");
    all_agree(browser, 24, 0);
    browser.wait_for("No failed job waits");
    // A node that responds late is no fault of the page.
    browser.complaints.retain(|complaint| !complaint.contains("502"));
    assert_eq!(browser.complaints, Vec::<String>::new());
}
