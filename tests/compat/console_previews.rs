//! The console's dialogs say what will happen, and the node applies that or asks again.

use raftsman_client::{Offsets, ProducerRecord};
use raftsman_testkit::{ClusterOptions, Need, Password, ProcessCluster, Protection, require};
use raftsman_types::TopicPartition;
use serde_json::{Value, json};

use crate::compat::browser::Browser;
use crate::compat::console_acting::{done, log_in, submit};
use crate::compat::console_fields::NO_DIALOG;
use crate::compat::console_reading::{record, show, text};
use crate::links::rig::{Side, assert_has};
use crate::queues::rig::submit as produce;

/// Starts the nodes, and opens the console of the first.
pub fn open_console(cluster: &mut ProcessCluster) -> (Side, Browser) {
    let console = cluster.node(1).free_address();
    cluster.node(1).set("console.listener", &console.to_string());
    cluster.start_nodes();
    cluster.node(1).wait_for_line(&["console at"]);
    let mut browser = Browser::start();
    browser.open(&format!("http://{console}/"));
    browser.wait_until("document.querySelector('main h1') !== null");
    (Side(cluster.access()), browser)
}

pub fn writable_node() -> ProcessCluster {
    require(&[Need::Chromium]);
    ProcessCluster::prepare(&ClusterOptions::new(1, &[("console.write.enable", "true")]))
}

/// Sends a change as the page does. Returns the status.
pub fn post(browser: &mut Browser, route: &str, parameters: Value, body: Value) -> Value {
    let request = format!("it.ask('{route}', {parameters}, {{ body: {body} }})");
    browser.evaluate(&format!("import('./server.js').then(it => {request}).then(() => 200, error => error.status)"))
}

/// Creates `orders` with 100 records in each of three partitions.
fn fill_orders(side: &Side) {
    side.run("topics create orders -p 3");
    let in_partition = |n| ProducerRecord { partition: Some(n % 3), ..record("orders", None, b"order") };
    produce(side, (0..300).map(in_partition));
}

fn commit(cluster: &ProcessCluster, offset: i64) {
    let offsets = Offsets::from([(TopicPartition { topic: "orders".into(), partition: 1 }, offset)]);
    cluster.tools().ask(async |client| client.alter_offsets("slow", &offsets).await).expect("it is committed");
}

fn committed(cluster: &ProcessCluster) -> Vec<i64> {
    let offsets = cluster.tools().ask(async |client| client.committed_offsets("slow").await);
    offsets.expect("the coordinator responds").values().map(|it| it.offset).collect()
}

#[test]
#[ignore = "needs Chromium"]
fn a_reset_covers_every_partition_and_follows_the_group() {
    let mut cluster = writable_node();
    let (side, mut browser) = open_console(&mut cluster);
    let browser = &mut browser;
    fill_orders(&side);
    side.run("consume orders --group slow -n 1");
    commit(&cluster, 40);
    let others = [0, 2].map(|partition| TopicPartition { topic: "orders".into(), partition });
    cluster.tools().ask(async |client| client.delete_offsets("slow", &others).await).expect("they are deleted");
    show(browser, "/groups/slow", &["60 to 260"]);

    browser.click("Reset offsets");
    submit(browser, &[("Move to", "shift"), ("Records", "-10")], "Preview");
    browser.wait_for("no offset to shift in orders-0, orders-2");
    commit(&cluster, 70);
    let old = json!({ "offsets": [{ "topic": "orders", "partition": 1, "current": 40, "offset": 30 }] });
    assert_eq!(post(browser, "reset-offsets", json!({ "name": "slow" }), old), 409);
    browser.wait_until(r"/70\s+60/.test(document.querySelector('.preview').innerText)");
    browser.wait_for("this is a new preview");
    browser.click("Commit these offsets");
    done(browser, "were reset");
    assert_eq!(committed(&cluster), [60]);

    browser.click("Reset offsets");
    submit(browser, &[("Move to", "offset"), ("Offset", "101")], "Preview");
    browser.wait_for("beyond every partition");
    submit(browser, &[("Move to", "time"), ("Time", "2100-01-01T00:00:00")], "Preview");
    browser.wait_for("skip up to 240. It gets its first offset in 2 partitions");
    browser.click("Commit these offsets");
    done(browser, "were reset");
    assert_eq!(committed(&cluster), [100, 100, 100]);
}

#[test]
#[ignore = "needs Chromium"]
fn a_dialog_names_what_it_deletes_and_spares_a_recreated_topic() {
    let mut cluster = writable_node();
    let (side, mut browser) = open_console(&mut cluster);
    let browser = &mut browser;
    fill_orders(&side);
    commit(&cluster, 40);
    side.run("topics create others");
    side.run("groups reset unrelated --to start -t others");
    show(browser, "/topics/orders/settings", &[]);
    browser.click("Change retention.ms");
    submit(browser, &[("Value", "3")], "Save");
    browser.wait_for("Say for how long with a unit");
    assert_has(&side.try_run("topics alter orders -c retention.ms=3").unwrap_err(), &["say for how long with a unit"]);
    browser.type_into("Value", "3 ms");
    browser.wait_for("Up to 300 records of orders are older");
    assert!(!side.run("topics describe orders").contains("retention.ms"));

    // After an error, the keys still belong to the dialog.
    browser.evaluate("document.activeElement.blur()");
    browser.press("g");
    assert_eq!(browser.evaluate("location.hash"), "#/topics/orders/settings");
    browser.press("Escape");
    browser.wait_until(NO_DIALOG);

    browser.click("Delete records");
    browser.wait_for("This deletes up to 300 records in 3 partitions");
    browser.fill("Type the topic’s name to confirm", "orders");
    produce(&side, [record("orders", None, b"later")]);
    browser.evaluate("new Promise(resolve => setTimeout(resolve, 3000))");
    browser.click("Delete permanently");
    done(browser, "about 1 record");
    browser.click("Delete the topic");
    browser.wait_for("1 group loses its offsets for it: slow");
    assert_has(&text(browser, "dialog"), &["raftsman topics undelete orders"]);
    side.run("topics delete orders");
    fill_orders(&side);
    submit(browser, &[("Type the topic’s name to confirm", "orders")], "Delete");
    browser.wait_for("was recreated meanwhile");
    side.run("topics describe orders");

    side.run("topics create late -p 1");
    show(browser, "/topics/late/settings", &["Delete the topic"]);
    browser.click("Delete the topic");
    browser.wait_for("Its records and its settings");
    produce(&side, [record("late", None, b"a")]);
    browser.wait_for("Its records (");
}

#[test]
#[ignore = "needs Chromium"]
fn principals_are_read_as_the_commands_read_them() {
    let mut cluster = writable_node();
    let _certificates = cluster.close(Protection::Scram);
    let (side, mut browser) = open_console(&mut cluster);
    let browser = &mut browser;
    log_in(browser, Protection::ADMINISTRATOR, &Password::of(Protection::ADMINISTRATOR, None).secret);
    show(browser, "/users", &[]);
    browser.click(&format!("Delete {}", Protection::ADMINISTRATOR));
    browser.wait_for("connected clients are disconnected");
    browser.click("Delete permanently");
    browser.wait_for("This is your own user");
    browser.click("Cancel");

    browser.click("Create a user");
    submit(browser, &[("Name", "*"), ("Password", "secret")], "Create");
    browser.wait_for("stands for all users");
    submit(browser, &[("Name", "User:ann")], "Create");
    done(browser, "was created");
    assert!(side.try_run("users create *").is_err() && !side.run("users list").contains("User:"));

    for user in ["ann", "anna"] {
        cluster.allow(user, &["--operation", "Read", "--topic", "orders"]);
    }
    browser.wait_until("document.querySelector('tr[data-key=ann]') !== null");
    browser.evaluate("document.querySelector('tr[data-key=ann] a').click()");
    browser.wait_for("topic orders");
    assert!(!text(browser, "main table").contains("anna"));

    show(browser, "/quotas", &[]);
    browser.click("Set a quota");
    submit(browser, &[("User", "User:anna"), ("Writing", "1 MB")], "Save");
    done(browser, "user “anna”");
}

#[test]
#[ignore = "needs Chromium"]
fn the_write_form_forgives_common_slips() {
    let mut cluster = writable_node();
    let (side, mut browser) = open_console(&mut cluster);
    let browser = &mut browser;
    side.run("topics create orders -p 1");
    show(browser, "/topics/orders", &["There are no records"]);
    browser.click("Write a record");
    browser.evaluate("history.back()");
    browser.wait_until(NO_DIALOG);

    show(browser, "/topics/orders", &[]);
    browser.click("Write a record");
    browser.evaluate("document.querySelector('dialog [name=key]').value = 'k'");
    browser.press("Enter");
    assert_eq!(browser.evaluate("document.activeElement.name"), "value");
    browser.fill("Value", r#"{"a": 1,}"#);
    browser.wait_for("This is not valid JSON");
    submit(browser, &[("Value", r#"{"a": 1}"#), ("Headers", "trace=abc\nurl: http://x?a=b")], "Write");
    done(browser, "That is the only record");
    show(browser, "/topics/orders?record=0:0", &["trace"]);
    assert_eq!(text(browser, ".headers"), "trace\nabc\nurl\nhttp://x?a=b");
}
