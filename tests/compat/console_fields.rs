//! The console's filters, columns, exports and resends, in a browser.

use std::time::Duration;

use bytes::Bytes;
use raftsman_client::{ProducerRecord, ReadRequest};
use raftsman_testkit::{Need, ProcessCluster, WAIT_TIMEOUT, require, wait_until, wait_until_some};
use raftsman_types::TopicPartition;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::cluster::registry::rig::RegistryCluster;
use crate::compat::browser::Browser;
use crate::compat::clients::{python, succeed};
use crate::compat::console_reading::{fill, record, show, text};

pub const NO_DIALOG: &str = "!document.querySelector('dialog')";

pub fn export(browser: &mut Browser, topic: &str, format: &str) -> String {
    let downloads = tempfile::tempdir().expect("a temporary directory can be made");
    browser.call("Browser.setDownloadBehavior", json!({ "behavior": "allow", "downloadPath": downloads.path() }));
    browser.click("Export");
    browser.fill("Format", format);
    browser.click("Download");
    browser.wait_until(NO_DIALOG);
    let file = downloads.path().join(format!("{topic}.{format}"));
    wait_until_some("the download", WAIT_TIMEOUT, || {
        std::fs::read_to_string(&file).ok().filter(|text| !text.is_empty())
    })
}

/// Resends the open record, after replacing a text in its value.
fn resend(browser: &mut Browser, topic: &str, edit: Option<(&str, &str)>) {
    browser.click("Resend");
    browser.fill("Topic", topic);
    if let Some((old, new)) = edit {
        let value = browser.evaluate("document.querySelector('[name=value]').value");
        browser.fill("Value", &value.as_str().expect("it is a text").replace(old, new));
    }
    browser.click("Send");
    browser.wait_until(NO_DIALOG);
}

/// A step of the console's main test, whose topics `orders`, `odd` and `invoices` it uses.
pub fn exports_and_resends_exactly(cluster: &ProcessCluster, runtime: &Runtime, browser: &mut Browser) {
    show(browser, "/topics/orders?filter=cents=9007199254740993", &["50 records found"]);
    let lines = export(browser, "orders", "jsonl");
    assert!((0..600).all(|n| lines.contains(&format!(r#"{{"cents":9007199254740993,"order":"A-{n:04}"}}"#))));
    assert_eq!(lines.lines().count(), 600);

    let value = b"{\r\n\"a\": \"=1+1\", \"b\": -1.50, \"c\": \" @x;-y\\n+z\", \"=d\": 1\n}";
    let headers = [("a:b", Some(&b"\xff\0"[..])), ("a:b", Some(b" x ")), ("", None), (&"long".repeat(60), Some(b""))]
        .map(|(name, value)| (name.to_owned(), value.map(Bytes::copy_from_slice)));
    let original = ProducerRecord { headers: headers.to_vec(), ..record("sheet", Some(b""), value) };
    fill(cluster, runtime, ("cleanup.policy", "delete"), vec![original]);
    show(browser, "/topics/sheet?columns=a,b,c&record=0:0", &["That is the only record", "longlong"]);
    assert_eq!(browser.evaluate("(it => it.scrollWidth - it.clientWidth)(document.querySelector('.record'))"), 0);
    let csv = export(browser, "sheet", "csv");
    assert!(csv.ends_with(",\"\",\"'=1+1\",-1.50,\"' @x;'-y\n'+z\"\r\n"), "{csv}");
    let texts = json!(["\r=1", "\t=1", "\t\t@1", ";\u{200b}\"+1", "a\u{2028}-1"]);
    let cells = browser.evaluate(&format!("import('./csv.js').then(it => {texts}.map(it.textCell))"));
    assert_eq!(cells, json!(["\"'\r'=1\"", "\"'\t'=1\"", "\"'\t\t'@1\"", "\";'\u{200b}\"\"+1\"", "\"a\u{2028}'-1\""]));
    assert_eq!(export(browser, "sheet", "jsonl").lines().count(), 1);

    resend(browser, "invoices", None);
    let at = TopicPartition { topic: "invoices".into(), partition: 0 };
    let request = ReadRequest { from: 0, max_bytes: 1, max_wait: Duration::ZERO, read_committed: false };
    let copy = wait_until_some("the copy", WAIT_TIMEOUT, || {
        cluster.tools().ask(async |client| client.read_records(&at, request).await).ok()?.records.pop()
    });
    assert_eq!(
        (copy.key, copy.value, copy.headers),
        (Some(Bytes::new()), Some(Bytes::from_static(value)), headers.to_vec())
    );

    show(browser, "/topics/odd", &["That is all: 5 records"]);
    assert!(export(browser, "odd", "jsonl").contains("xthe end\""), "a value over 4 MiB is not truncated");
}

#[test]
#[ignore = "long: searches 100,000 records, and needs Chromium and Python"]
fn a_browser_finds_exports_and_resends_one_of_100_000_change_records() {
    require(&[Need::Chromium, Need::Python]);
    let mut registry = RegistryCluster::prepare(1, &[("console.write.enable", "true")]);
    let console = registry.cluster.node(1).free_address();
    registry.cluster.node(1).set("console.listener", &console.to_string());
    registry.cluster.start_nodes();
    registry.cluster.tools().create_topic("shop.orders", 3, 1);
    registry.cluster.tools().create_topic("retries", 1, 1);
    let client = |step: &str| {
        let mut script = python("confluent_changes.py");
        script.args([&registry.cluster.bootstrap_servers(), &registry.url(1), step]);
        succeed(script)
    };
    client("write");

    let browser = &mut Browser::start();
    browser.open(&format!("http://{console}/#/topics/shop.orders"));
    browser.wait_for("Show more");
    for button in ["Columns", "after.id", "after.total", "after.due", "Apply"] {
        browser.click(button);
    }
    browser.type_into("Filter by fields", "after.total = 612.5");
    wait_until("the search to end", 10 * WAIT_TIMEOUT, || {
        // A search pauses after a minute.
        browser.evaluate(
            "[...document.querySelectorAll('button')].find(it => /further|more/.test(it.innerText))?.click()",
        );
        text(browser, ".status").starts_with("1 record found in 100,000 records")
    });
    let address = "#/topics/shop.orders?columns=after.id%2C+after.total%2C+after.due&filter=after.total+%3D+612.5";
    assert_eq!(browser.evaluate("location.hash"), address);
    browser.wait_for("612.50");
    assert_eq!(text(browser, ".rows .value"), "9007199254802243\n612.50\n2024-05-01");

    let csv = export(browser, "shop.orders", "csv");
    assert!(
        csv.trim_end().ends_with(r#","=""9007199254802243""",612.50,"=""2024-05-01""""#) && csv.lines().count() == 2,
        "{csv}"
    );
    let line: Value = serde_json::from_str(&export(browser, "shop.orders", "jsonl")).unwrap();
    let after = json!({
        "id": 9_007_199_254_802_243i64, "city": "Tromsø", "total": 612.5, "weight": 1.25, "due": "2024-05-01",
        "created": "2024-05-01T00:00:00.061250", "token": "00000000-0000-4000-8000-00000000ef42",
    });
    assert_eq!((&line["key"]["id"], &line["value"]["after"]), (&after["id"], &after));

    browser.evaluate("document.querySelector('.rows button').click()");
    resend(browser, "retries", None);
    resend(browser, "retries", Some(("612.50", "\"12.5\"")));
    assert_eq!(client("read"), "612.50\n12.50\n");

    show(browser, "/schemas/shop.orders-value", &["BACKWARD"]);
    browser.click("Change compatibility");
    browser.fill("Level", "FULL");
    browser.click("Save");
    browser.wait_for("FULL · A new version");
    assert_eq!(registry.ask(1, "GET", "/config/shop.orders-value", "").1["compatibilityLevel"], "FULL");
    assert_eq!(browser.complaints, Vec::<String>::new());
}
