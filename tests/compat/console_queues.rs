//! The Queues page in a browser.

use raftsman_client::ProducerRecord;
use raftsman_testkit::{Need, Password, ProcessCluster, Protection, WAIT_TIMEOUT, http, require, wait_until};
use serde_json::json;

use crate::compat::browser::Browser;
use crate::compat::console_acting::{assert_lacks_buttons, log_in, wait_for_actions};
use crate::compat::console_previews::post;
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
    redrive_all_during_a_search(browser);
    all_agree(browser, 24, 0);
    browser.wait_for("No failed job waits");
    // A node that responds late is no fault of the page.
    browser.complaints.retain(|complaint| !complaint.contains("502"));
    assert_eq!(browser.complaints, Vec::<String>::new());
}

fn redrive_all_during_a_search(browser: &mut Browser) {
    browser.fill("Search failed jobs", "19");
    wait_for_rows(browser, 1);
    browser.click("Redrive all");
    browser.wait_for("Redrive 20 failed jobs");
    browser.wait_for("the search is ignored");
    browser.click("Redrive");
    wait_for_rows(browser, 0);
    browser.fill("Search failed jobs", "");
}

/// Starts the node, whose queue `jobs` has the failed jobs 0 to 29. Returns the console's URL.
fn start_with_failed_jobs(cluster: &mut ProcessCluster) -> (Side, String) {
    let console = cluster.node(1).free_address();
    cluster.node(1).set("console.listener", &console.to_string());
    cluster.start_nodes();
    let side = Side(cluster.access());
    side.run("queues create jobs -p 1 --attempts 3 --max-delay 1d --backoff 90s --job-timeout 5m");
    fail_jobs(&side, 30);
    (side, format!("http://{console}/"))
}

fn select(browser: &mut Browser, labels: &[&str]) {
    for label in labels {
        let checkbox = format!("document.querySelector('[aria-label=\"Select {label}\"]')");
        browser.wait_until(&format!("(box => {{ box?.click(); return Boolean(box) }})({checkbox})"));
    }
}

fn wait_for_rows(browser: &mut Browser, count: usize) {
    let rows = "document.querySelectorAll('.failed tbody tr').length";
    browser.wait_until(&format!("!document.querySelector('dialog') && {rows} === {count}"));
}

fn a_job_opens_inside_the_window(browser: &mut Browser, job: &str, title: &str) {
    browser.click(&format!("Open {job}"));
    browser.wait_until(&format!("document.querySelector('.record h2')?.innerText === {}", json!(title)));
    let is_inside = "(box => box.top >= 0 && box.bottom <= innerHeight && box.right <= innerWidth)\
                     (document.querySelector('.record').getBoundingClientRect())";
    assert_eq!(browser.evaluate(is_inside), json!(true));
    assert_is_text(browser);
    browser.click("Close the record");
}

#[test]
#[ignore = "needs Chromium"]
fn a_browser_searches_selects_and_discards_failed_jobs() {
    require(&[Need::Chromium]);
    let mut cluster = ProcessCluster::prepare(&options(1, &[("console.write.enable", "true")]));
    let (side, url) = start_with_failed_jobs(&mut cluster);
    let keyed = |key: &'static str| ProducerRecord { key: Some(key.into()), ..job(0) };
    submit(&side, [keyed("invoice-a"), keyed(MARKUP), keyed("invoice-b")]);
    work(&side, 3, "--reject");
    let browser = &mut Browser::start();
    browser.open(&format!("{url}#/queues/jobs"));
    a_job_opens_inside_the_window(browser, "0:31", MARKUP);
    a_job_opens_inside_the_window(browser, "0:29", "29");
    let flags = ["--attempts 3", "--backoff 90s", "--job-timeout 5m", "--max-delay 1d"];
    assert_has(&text(browser, ".queue-settings table"), &flags);

    // The headers of every dead letter have these words.
    for text in ["errors", "jobs"] {
        browser.fill("Search failed jobs", text);
        browser.wait_for("No failed job matches.");
    }
    browser.fill("Search failed jobs", "INVOICE");
    wait_for_rows(browser, 2);
    select(browser, &["all listed"]);
    browser.click("Redrive selected");
    browser.click("Redrive");
    browser.wait_for("No failed job matches.");
    wait_for_numbers(&side, json!({ "dead_letters": 31, "unfinished": 2 }));

    browser.fill("Search failed jobs", "");
    select(browser, &["0:31", "0:29", "0:28", "0:26"]);
    browser.wait_for("4 selected");
    browser.click("Discard selected");
    assert_has(&text(browser, "dialog"), &[MARKUP, "does not run again", "stays in dlq.jobs"]);
    assert_is_text(browser);
    browser.click("Cancel");
    wait_for_numbers(&side, json!({ "dead_letters": 31 }));
    browser.click("Discard selected");
    browser.click("Discard 4 jobs");
    browser.wait_until("document.querySelector('.failed tbody')?.innerText.match(/^\\s*27\\s[^]*\\s25\\s/) != null");
    wait_for_numbers(&side, json!({ "dead_letters": 27, "unfinished": 2 }));

    // Jobs that fail while the confirmation is open are kept.
    browser.click("Discard all failed");
    browser.wait_for("Discard 27 failed jobs");
    work(&side, 2, "--reject");
    wait_for_numbers(&side, json!({ "dead_letters": 29 }));
    browser.click("Discard 27 jobs");
    wait_for_rows(browser, 2);
    wait_for_numbers(&side, json!({ "dead_letters": 2, "unfinished": 0 }));
    browser.complaints.retain(|complaint| !complaint.contains("502"));
    assert_eq!(browser.complaints, Vec::<String>::new());

    // In a new topic, the selected offsets are other jobs.
    browser.click("Discard all failed");
    browser.wait_for("Discard 2 failed jobs");
    side.run("topics delete dlq.jobs");
    side.run("topics create dlq.jobs");
    browser.click("Discard 2 jobs");
    browser.wait_for("nothing was changed");
}

#[test]
#[ignore = "needs Chromium"]
fn a_browser_keeps_a_selection_and_the_groups_of_a_queue() {
    require(&[Need::Chromium]);
    let mut cluster = ProcessCluster::prepare(&options(1, &[("console.write.enable", "true")]));
    let (side, url) = start_with_failed_jobs(&mut cluster);
    let browser = &mut Browser::start();
    browser.open(&format!("{url}#/queues/jobs"));
    select(browser, &["0:29", "0:10"]);
    submit(&side, (0..5).map(|_| job(0)));
    work(&side, 5, "--reject");
    wait_for_rows(browser, 21);
    browser.wait_for("2 selected");
    browser.click("Redrive selected");
    browser.click("Redrive");
    wait_for_rows(browser, 20);
    wait_for_numbers(&side, json!({ "dead_letters": 33 }));

    show(browser, "/topics/dlq.jobs", &[]);
    browser.click("Delete the topic");
    browser.wait_for("It holds the failed jobs of the queue jobs");
    for group in ["jobs", "jobs.redrive", "jobs.redrive.journal"] {
        show(browser, &format!("/groups/{group}"), &[]);
        browser.click("Delete the group");
        browser.wait_for("raftsman queues delete");
        assert_eq!(browser.evaluate("document.querySelector('dialog .primary').ariaDisabled"), "true");
        assert_eq!(post(browser, "delete-group", json!({ "name": group }), json!({})), 409);
    }
    wait_for_numbers(&side, json!({ "dead_letters": 33 }));
    show(browser, "/", &["jobs have become dead letters", "More in the manual: raftsman docs"]);
    browser.wait_until("document.querySelector('.findings a[href=\"#/queues/jobs\"]') !== null");
}

#[test]
#[ignore = "needs Chromium"]
fn a_browser_offers_a_redrive_or_discard_only_with_the_permissions() {
    require(&[Need::Chromium]);
    let mut cluster = ProcessCluster::prepare(&options(1, &[]));
    let _certificates = cluster.close(Protection::Scram);
    let (_, url) = start_with_failed_jobs(&mut cluster);
    let allow = |flags: &str| cluster.allow(Protection::USER, &flags.split(' ').collect::<Vec<_>>());
    let browser = &mut Browser::start();
    browser.open(&url);
    log_in(browser, Protection::USER, &Password::of(Protection::USER, None).secret);
    show(browser, "/queues", &["There are no queues that you may see"]);
    allow("--operation Describe --operation DescribeConfigs --topic * --group *");
    allow("--operation Read --topic dlq.jobs");
    assert_lacks_buttons(browser, "/groups/jobs", "Partitions", "main .actions button");
    assert_lacks_buttons(browser, "/topics/dlq.jobs", "Partition:offset", "main .actions button, .list input");
    show(browser, "/queues/jobs?record=0:29", &["rejected", "__dlq.errors.delivery.count"]);
    let changes = ".actions button, .failed table :is(button, input), .record > header button:not(.quiet)";
    assert_eq!(browser.evaluate(&format!("document.querySelectorAll('{changes}').length")), json!(0));

    allow("--operation Read --group jobs.redrive");
    wait_for_actions(browser, &["Discard all failed"]);
    browser.click("Discard 0:29");
    browser.click("Discard 1 job");
    browser.wait_for("1 job discarded");
    allow("--operation Write --topic jobs");
    wait_for_actions(browser, &["Discard all failed", "Redrive all"]);
}
