//! What the console shows is true and current, or says how old it is.

use std::process::Command;

use raftsman_client::{ProducerRecord, TransactionOptions, TransactionalProducer};
use raftsman_testkit::{ClusterOptions, Need, ProcessCluster, require};
use rustix::process::Signal;
use serde_json::json;

use crate::cluster::registry::rig::RegistryCluster;
use crate::compat::console_acting::done;
use crate::compat::console_fields::export;
use crate::compat::console_previews::{open_console, writable_node};
use crate::compat::console_reading::{record, show, text};
use crate::links::rig::{Side, assert_has};
use crate::queues::rig::submit as produce;

fn write(side: &Side, values: impl IntoIterator<Item = String>) {
    produce(side, values.into_iter().map(|value| record("orders", None, value.as_bytes())));
}

#[test]
#[ignore = "needs Chromium and LibreOffice"]
fn exported_text_stays_text_in_a_spreadsheet() {
    require(&[Need::Spreadsheet]);
    let mut cluster = writable_node();
    let (side, mut browser) = open_console(&mut cluster);
    side.run("topics create orders -p 1");
    let texts = [
        "007",
        "01234",
        "1.10",
        "1e5",
        "12345678901234567890",
        "2024-05-01",
        "12:30",
        "50%",
        "$5",
        " 7",
        "1/2",
        "May 1",
        "-5",
        "+4912345",
        "(5)",
        "1,500",
        "TRUE",
        "2024-05-01T12:00:00",
        "5 May 2024 3 PM",
        "order-17",
        "Monday, May 6, 2024",
        "Oslo",
    ];
    let note = |text: &&'static str| ProducerRecord {
        key: Some("0042".into()),
        ..record("orders", None, format!(r#"{{"note":"{text}","n":-1.50,"id":9007199254740993,"e":1e400}}"#).as_bytes())
    };
    produce(&side, texts.iter().map(note));
    show(&mut browser, "/topics/orders?start=oldest&columns=note,n,id,e", &["That is all"]);
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("orders.csv"), export(&mut browser, "orders", "csv")).unwrap();

    // The import detects dates and other special numbers, as Excel does. The export quotes exactly the text cells.
    let mut calc = Command::new("soffice");
    calc.arg(format!("-env:UserInstallation=file://{}/profile", directory.path().display()));
    calc.args(["--headless", "--infilter=CSV:44,34,76,1,,1033,false,true", "--convert-to"]);
    calc.args(["csv:Text - txt - csv (StarCalc):9,34,76,1,,1033,true", "--outdir", "seen", "orders.csv"]);
    assert!(calc.current_dir(directory.path()).status().unwrap().success());
    let seen = std::fs::read_to_string(directory.path().join("seen/orders.csv")).unwrap();
    let cells = Vec::from_iter(seen.lines().skip(1).map(|line| line.splitn(5, '\t').last().unwrap()));
    assert_eq!(cells, texts.map(|text| format!("\"0042\"\t\"{text}\"\t-1.5\t\"9007199254740993\"\t\"1e400\"")));
}

#[test]
#[ignore = "needs Chromium"]
fn a_search_has_true_counts_and_reads_times_as_the_list_shows_them() {
    let mut cluster = writable_node();
    let (side, mut browser) = open_console(&mut cluster);
    let browser = &mut browser;
    side.run("topics create orders -p 3 -c retention.ms=forever");
    const NEW_YEAR_2020_MS: i64 = 1_577_836_800_000;
    let order = |n: i32| ProducerRecord {
        partition: Some(n % 3),
        timestamp_ms: Some(NEW_YEAR_2020_MS + i64::from(n) * 1_000),
        ..record("orders", None, format!(r#"{{"amount":{},"a_rather_long_name_of_a_field":1}}"#, n % 25).as_bytes())
    };
    produce(&side, (0..3_000).map(order));
    show(browser, "/topics/orders?filter=amount=7", &["50 records found"]);
    browser.click("Count all");
    browser.wait_for("120 records found in 3,000 records");
    browser.click("Refresh");
    for found in ["50 records found", "100 records found"] {
        browser.wait_for(found);
        browser.click("Show more");
    }
    browser.wait_for("120 records found in 3,000 records");
    browser.type_into("Filter by fields", "amount != abc");
    browser.wait_for("cannot compare amount with the text abc");
    browser.wait_for("No matches");

    browser.call("Emulation.setTimezoneOverride", json!({ "timezoneId": "Europe/Berlin" }));
    browser.type_into("Filter by fields", "$timestamp < 2020-01-01T01:00:05");
    browser.wait_for("5 records found in 3,000 records");
    browser.wait_for("2020-01-01 01:00:04");

    // The click applies the filter too.
    browser.evaluate("document.querySelector('[data-key=filter]').select()");
    browser.call("Input.insertText", json!({ "text": "amount = 8" }));
    browser.click_with_mouse("Export");
    browser.click("Download");
    done(browser, "Exported 120 records");

    show(browser, "/topics/orders?columns=a_rather_long_name_of_a_field,amount", &["a_rather_long"]);
    let is_cut = "[...document.querySelectorAll('.columnheads .cell')].some(it => it.scrollWidth > it.clientWidth)";
    assert_eq!(browser.evaluate(is_cut), false);
}

#[test]
#[ignore = "needs Chromium"]
fn a_record_is_that_of_the_current_topic_and_disappears_when_it_is_deleted() {
    let mut cluster = writable_node();
    let (side, mut browser) = open_console(&mut cluster);
    let browser = &mut browser;
    side.run("topics create orders -p 1");
    show(browser, "/topics/orders?record=0:0", &["no record at offset 0"]);
    write(&side, ["earlier".to_owned()]);
    browser.wait_until("document.querySelector('.record .payload')?.innerText === 'earlier'");

    browser.click("Resend");
    side.run("topics delete orders");
    side.run("topics create orders -p 1");
    write(&side, ["later".to_owned(), "last".to_owned()]);
    browser.click("Send");
    browser.wait_for("was recreated meanwhile");
    browser.click("Cancel");
    browser.wait_until("document.querySelector('.record .payload')?.innerText === 'later'");
    browser.wait_for("That is all: 2 records");

    side.run("topics trim orders --before 1");
    browser.wait_for("no record at offset 0");
    browser.wait_for("1 listed record has been deleted");
    assert!(!text(browser, "main").contains("later"));

    // The console's reads have failed, and it has moved records.
    show(browser, "/clients", &["raftsman-console"]);
    assert_eq!(text(browser, "tr[data-key*=raftsman-console] td:last-child"), "");
}

#[test]
#[ignore = "needs Chromium"]
fn an_open_transaction_is_named_wherever_the_list_starts() {
    let mut cluster = writable_node();
    let (side, mut browser) = open_console(&mut cluster);
    side.run("topics create orders -p 1");
    let opened = cluster.tools().ask(async |client| {
        let options = TransactionOptions { transactional_id: "open".to_owned(), ..TransactionOptions::default() };
        let mut producer = TransactionalProducer::start(client.clone(), options).await?;
        let mut transaction = producer.begin().await?;
        transaction.send(record("orders", None, b"pending")).await?.await?;
        std::mem::forget(transaction);
        Ok(())
    });
    opened.expect("the transaction is open");
    write(&side, ["plain".to_owned()]);
    for place in ["/topics/orders?start=oldest", "/topics/orders?text=plain"] {
        show(&mut browser, "/topics", &["Internal"]);
        show(&mut browser, place, &["An open transaction holds newer records back", "Refresh"]);
        assert_eq!(browser.evaluate("document.querySelector('.empty')"), json!(null));
    }
}

#[test]
#[ignore = "needs Chromium"]
fn a_live_view_continues_where_it_stopped_and_skips_what_it_cannot_show() {
    let mut cluster = writable_node();
    let (side, mut browser) = open_console(&mut cluster);
    let browser = &mut browser;
    side.run("topics create orders -p 1");
    show(browser, "/topics/orders?start=live", &["Waiting for new records"]);
    browser.wait_until("performance.getEntriesByType('resource').some(it => it.name.includes('tail=1'))");
    write(&side, ["before the stop".to_owned()]);
    browser.wait_for("before the stop");
    browser.click("Stop");
    write(&side, (0..10).map(|n| format!("paused {n}")));
    browser.click("Continue");
    browser.wait_until("document.querySelectorAll('.rows li').length === 11");

    browser.click("Stop");
    write(&side, (0..50_000).map(|n| format!("flood {n}")));
    let slow = json!({ "offline": false, "latency": 200, "downloadThroughput": -1, "uploadThroughput": -1 });
    browser.call("Network.enable", json!({}));
    browser.call("Network.emulateNetworkConditions", slow);
    browser.click("Continue");
    browser.wait_for("to keep up");
    browser.wait_for("Waiting for new records");
    assert_has(&text(browser, ".rows li"), &["flood 49999"]);
}

#[test]
#[ignore = "needs Chromium"]
fn the_page_notices_a_dead_controller_and_its_own_hung_node() {
    require(&[Need::Chromium]);
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(3, &[]));
    let (side, mut browser) = open_console(&mut cluster);
    side.run("topics create orders -p 3");
    browser.wait_for("All is well");
    cluster.node(1).signal(Signal::STOP);
    browser.wait_for("Node 1 has not responded for");
    assert_has(&text(&mut browser, "body"), &["What you see is from", "The state of the cluster is unknown"]);
    cluster.node(1).signal(Signal::CONT);
    browser.wait_for("All is well");

    let controller = browser.evaluate("import('./live.js').then(it => it.live.cluster.controller)");
    let note = "window.blamed ||= /firewall/i.test(document.querySelector('.findings li')?.innerText)";
    browser.evaluate(&format!("setInterval(() => {{ {note} }}, 50)"));
    cluster.node(if controller == 3 { 3 } else { 2 }).kill();
    browser.wait_until("document.querySelector('h1').innerText.includes('down')");
    assert_eq!(browser.evaluate("window.blamed"), false);
}

#[test]
#[ignore = "needs Chromium"]
fn the_front_page_names_an_application_whose_writes_all_fail() {
    let mut cluster = writable_node();
    let (side, mut browser) = open_console(&mut cluster);
    side.run("topics create orders -p 1 -c max.message.bytes=1000");
    let rejected = || {
        cluster.tools().ask(async |client| {
            let producer = raftsman_client::Producer::new(client.clone(), raftsman_client::ProducerOptions::default());
            let noise = Vec::from_iter((0..5_000).map(|_| rand::random::<u8>()));
            producer.send(record("orders", None, &noise)).await?.await
        })
    };
    raftsman_testkit::wait_until("the finding", 4 * raftsman_testkit::WAIT_TIMEOUT, || {
        rejected().is_err() && text(&mut browser, "main").contains("MESSAGE_TOO_LARGE")
    });
    assert_ne!(text(&mut browser, "h1"), "All is well");
}

#[test]
#[ignore = "needs Chromium"]
fn a_comparison_of_schemas_sees_another_scale_or_unit() {
    require(&[Need::Chromium]);
    let mut registry = RegistryCluster::prepare(1, &[]);
    let (_, mut browser) = open_console(&mut registry.cluster);
    for (scale, unit) in [(2, "millis"), (4, "micros")] {
        let schema = json!({ "type": "record", "name": "Bill", "fields": [
            { "name": "total", "type": { "type": "bytes", "logicalType": "decimal", "precision": 9, "scale": scale } },
            { "name": "at", "type": ["null", { "type": "long", "logicalType": format!("timestamp-{unit}") }] },
        ] });
        let body = json!({ "schema": schema.to_string() }).to_string();
        assert_eq!(registry.ask(1, "POST", "/subjects/bills-value/versions", &body).0, 200);
    }
    let words = ["Version 2 cannot read all data of version 1", "has the scale 4", "another unit"];
    show(&mut browser, "/schemas/bills-value?version=2&compare=1", &words);
}
