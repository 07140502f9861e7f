//! The console's forms in a browser, on a secured cluster. A Kafka client checks each change.

use raftsman_client::{OffsetAt, Offsets, Producer, ProducerOptions, ProducerRecord};
use raftsman_testkit::{ClusterOptions, Need, Password, ProcessCluster, Protection, Tools, require};
use raftsman_types::TopicPartition;
use serde_json::json;

use crate::compat::browser::Browser;
use crate::compat::console::HOSTILE;
use crate::compat::console_reading::{assert_is_text, show};

const CONFIRMATION: &str = "Type the topic’s name to confirm";
const DELETE: &str = "Delete permanently";

/// A name with markup, and with what has a meaning in addresses and in the console's client id.
fn hostile_name() -> String {
    format!("{HOSTILE} ü/../?a=b&c#%41+;User:admin")
}

/// Fills in the open form and presses its button.
pub fn submit(browser: &mut Browser, fields: &[(&str, &str)], button: &str) {
    fields.iter().for_each(|(label, text)| browser.fill(label, text));
    assert_is_text(browser);
    browser.click(button);
}

/// Waits until the form has closed and the page has these words.
pub fn done(browser: &mut Browser, words: &str) {
    browser.wait_until("!document.querySelector('dialog')");
    browser.wait_for(words);
    assert_is_text(browser);
}

pub fn log_in(browser: &mut Browser, name: &str, password: &str) {
    browser.fill("Name", name);
    browser.fill("Password", password);
    browser.click_and_load("Log in");
    browser.wait_for("Log out");
}

fn run(tools: &Tools, tool: &str, arguments: &str) -> String {
    tools.run(tool, &arguments.split(' ').collect::<Vec<_>>()).expect("the tool works")
}

fn first_partition() -> TopicPartition {
    TopicPartition { topic: "orders".into(), partition: 0 }
}

fn creates_and_changes_a_topic(browser: &mut Browser, tools: &Tools) {
    browser.click("Topics");
    browser.click("Create a topic");
    submit(browser, &[("Name", HOSTILE), ("Partitions", "2"), ("Keep records for", HOSTILE)], "Create");
    browser.wait_for("is not understood");
    submit(browser, &[("Keep records for", "1.5 Days"), ("More settings", "retention.bytes = 1 GiB\n")], "Create");
    browser.wait_for("ASCII");
    submit(browser, &[("Name", " orders ")], "Create");
    done(browser, "2 partitions");
    browser.click("Add partitions");
    submit(browser, &[("Total partitions", "3")], "Add");
    done(browser, "3 partitions");
    let described = || run(tools, "kafka-topics", "--describe --topic orders");
    assert!(["retention.ms=129600000", "retention.bytes=1073741824"].iter().all(|it| described().contains(it)));

    browser.click("Settings");
    browser.click("Change retention.bytes");
    browser.fill("Value", "1 MB");
    browser.wait_for("No partition of orders has reached");
    assert_eq!(browser.evaluate("document.querySelector('dialog form').checkValidity()"), json!(false));
    for text in ["Use the cluster’s default", "Save"] {
        browser.click(text);
    }
    done(browser, "was saved");
    browser.click("Change retention.ms");
    submit(browser, &[("Value", "9223372036854775807")], "Save");
    done(browser, "was saved");
    let described = described();
    assert!(described.contains("retention.ms=9223372036854775807") && !described.contains("retention.bytes"));
}

fn resets_and_deletes_a_group(browser: &mut Browser, tools: &Tools) {
    const NEW_YEAR_2020_MS: i64 = 1_577_836_800_000;
    let (group, at) = (hostile_name(), first_partition());
    let prepared = tools.ask(async |client| {
        let producer = Producer::new(client.clone(), ProducerOptions::default());
        for second in 0..10 {
            let (topic, timestamp_ms) = (at.topic.clone(), Some(NEW_YEAR_2020_MS + second * 1_000));
            producer
                .send(ProducerRecord { topic, partition: Some(0), timestamp_ms, ..Default::default() })
                .await?
                .await?;
        }
        client.alter_offsets(&group, &Offsets::from([(at.clone(), 6)])).await
    });
    prepared.expect("the group has an offset");
    let committed = || {
        let offsets = tools.ask(async |client| client.committed_offsets(&group).await);
        offsets.expect("the coordinator answers").get(&at).map(|it| it.offset)
    };
    browser.call("Emulation.setTimezoneOverride", json!({ "timezoneId": "Europe/Berlin" }));
    browser.click("Groups");
    browser.click(&group);
    for (fields, preview, offset) in [
        (&[("Move to", "shift"), ("Records", "-2")][..], "reads 2 again", 4),
        (&[("Move to", "offset"), ("Offset", "10")], "skips 6", 10),
        (&[("Topic", "orders")], "reads 10 again", 0),
        (&[("Move to", "time"), ("Time", "2020-01-01T01:00:07"), ("Partition", "0")], "skips 7", 7),
    ] {
        let before = committed();
        browser.click("Reset offsets");
        submit(browser, fields, "Preview");
        browser.wait_for(preview);
        assert_eq!(committed(), before);
        submit(browser, &[], "Commit these offsets");
        done(browser, "were reset");
        assert_eq!(committed(), Some(offset));
    }
    browser.click("Delete the group");
    submit(browser, &[], DELETE);
    done(browser, "There are no groups yet");
    assert_eq!(committed(), None);
}

fn sets_and_deletes_a_quota(browser: &mut Browser, tools: &Tools) {
    let quotas = || json!(tools.ask(async |client| client.describe_quotas(&[]).await).expect("they are described"));
    let entity = json!({ "user": null, "client-id": HOSTILE });
    for text in ["Access", "Quotas", "Set a quota"] {
        browser.click(text);
    }
    submit(browser, &[("For", "user client-id"), ("User", "*"), ("Client id", HOSTILE), ("Writing", "2 MB/s")], "Save");
    done(browser, HOSTILE);
    assert_eq!(quotas(), json!([[entity, { "producer_byte_rate": 2e6 }]]));
    browser.click("Change");
    submit(browser, &[("Writing", ""), ("Request time", "half")], "Save");
    browser.wait_for("must be a number above 0");
    submit(browser, &[("Request time", "50 %")], "Save");
    done(browser, "50\u{a0}%");
    assert_eq!(quotas(), json!([[entity, { "request_percentage": 50.0 }]]));
    browser.click("Delete");
    submit(browser, &[], DELETE);
    done(browser, "There are no quotas");
}

/// The new user may consume from the topics that begin with `ord`.
fn creates_a_user_with_acls(browser: &mut Browser, tools: &Tools) {
    let user = hostile_name();
    browser.click("Users");
    browser.click("Create a user");
    submit(browser, &[("Name", Protection::ADMINISTRATOR), ("Password", "first")], "Create");
    browser.wait_for("exists");
    submit(browser, &[("Name", &user)], "Create");
    done(browser, &user);
    browser.click(&format!("Change password of {user}"));
    browser.click("SCRAM-SHA-256");
    submit(browser, &[("Password", HOSTILE)], "Save");
    done(browser, "was changed");
    assert_eq!(tools.ask(async |client| client.scram_of(&user).await).expect("it is described").len(), 1);

    browser.click("ACLs");
    browser.click("Add ACLs");
    submit(browser, &[("User", &user), ("From", HOSTILE), ("Topic", "ord*"), ("Group", HOSTILE)], "Add");
    browser.wait_for("would match no client");
    submit(browser, &[("From", "")], "Add");
    done(browser, "topics that begin with ord");
    let acls = || run(tools, "kafka-acls", "--list").matches(&format!("principal=User:{user},")).count();
    assert_eq!(acls(), 3);
    browser.click(&format!("Delete ACLs of User:{user} on {HOSTILE}"));
    submit(browser, &[], DELETE);
    done(browser, "were deleted");
    assert_eq!(acls(), 2);
}

/// Waits until the page offers exactly these changes.
pub fn wait_for_actions(browser: &mut Browser, expected: &[&str]) {
    let shown = "JSON.stringify([...document.querySelectorAll('main .actions button')].map(it => it.innerText))";
    browser.wait_until(&format!("{shown} === {}", json!(json!(expected).to_string())));
}

/// Opens a page, and checks that it has none of these buttons once the user's permissions are known.
pub fn assert_lacks_buttons(browser: &mut Browser, place: &str, words: &str, selector: &str) {
    browser.evaluate("performance.clearResourceTimings()");
    show(browser, place, &[words]);
    browser.wait_until("performance.getEntriesByType('resource').some(it => it.name.includes('api/permissions'))");
    browser.evaluate("new Promise(resolve => setTimeout(resolve, 300))");
    assert_eq!(browser.evaluate(&format!("document.querySelectorAll('{selector}').length")), json!(0), "{place}");
}

/// The bar is at its fullest with a long user name and the read-only notice.
fn the_bar_has_one_line(browser: &mut Browser) {
    browser.evaluate("document.getElementById('read-only').hidden = false");
    for width in [1000, 1100, 1101, 1200, 1280] {
        let size = json!({ "width": width, "height": 1000, "deviceScaleFactor": 1, "mobile": false });
        browser.call("Emulation.setDeviceMetricsOverride", size);
        let fits = "(bar => bar.offsetHeight <= 56 && [...bar.querySelectorAll('a, button')].every(it => \
                    it.getBoundingClientRect().right <= innerWidth && it.scrollHeight <= it.offsetHeight))\
                    (document.querySelector('.bar'))";
        assert_eq!(browser.evaluate(fits), json!(true), "{width} pixels");
    }
}

fn a_consumer_sees_only_the_buttons_that_acls_allow(browser: &mut Browser, cluster: &ProcessCluster) {
    browser.click_and_load("Log out");
    log_in(browser, &hostile_name(), HOSTILE);
    browser.wait_for("needs the permission Describe on the cluster");
    the_bar_has_one_line(browser);
    let allow = |operation, on: &[&str]| cluster.allow(&hostile_name(), &[&["--operation", operation], on].concat());
    allow("Describe", &["--cluster"]);
    allow("DescribeConfigs", &["--cluster", "--topic", "orders"]);
    for (place, words, selector) in [
        ("/topics", "orders", "main .actions button"),
        ("/topics/orders?record=0:0", "Created", "main .actions button, .record > header button:not(.quiet)"),
        ("/topics/orders/settings", "retention.ms", "main button"),
        ("/schemas", "There are no schemas", "main button"),
        ("/users", "SCRAM-SHA-512", "main button"),
        ("/acls", "topics that begin with ord", "main button"),
        ("/quotas", "There are no quotas", "main button"),
    ] {
        assert_lacks_buttons(browser, place, words, selector);
    }
    allow("Write", &["--topic", "orders"]);
    show(browser, "/topics/orders", &[]);
    wait_for_actions(browser, &["Write a record"]);
    browser.click_and_load("Log out");
}

fn deletes_records_the_topic_and_the_user(browser: &mut Browser, tools: &Tools) {
    browser.click("ACLs");
    browser.wait_for("topics that begin with ord");
    for (partition, before, start) in [("0", "4", 4), ("", "", 10)] {
        browser.click("Delete records");
        [("Partition", partition), ("Before offset", before)]
            .iter()
            .for_each(|(label, text)| browser.fill(label, text));
        browser.wait_for(&format!("deletes up to {} records", if start == 4 { 4 } else { 6 }));
        submit(browser, &[(CONFIRMATION, "orders")], DELETE);
        done(browser, "were deleted");
        let starts = tools.ask(async |client| client.plan_at(vec![first_partition()], OffsetAt::Earliest).await);
        assert_eq!(starts.expect("the leader answers")[&first_partition()].0, start);
    }
    browser.click("Delete the topic");
    browser.fill(CONFIRMATION, "order");
    assert_eq!(browser.evaluate("document.querySelector('dialog .primary').ariaDisabled"), "true");
    submit(browser, &[(CONFIRMATION, "orders")], "Delete");
    done(browser, "There are no topics yet");

    browser.click("Access");
    browser.click(&format!("Delete {}", hostile_name()));
    submit(browser, &[], DELETE);
    done(browser, "The user was deleted");
    assert_eq!(tools.ask(async |client| client.scram_of(&hostile_name()).await).expect("it is described"), []);
}

#[test]
#[ignore = "needs Chromium"]
fn a_browser_changes_topics_groups_users_acls_and_quotas() {
    require(&[Need::Chromium]);
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &[]));
    let _certificates = cluster.close(Protection::Scram);
    let console = cluster.node(1).free_address();
    cluster.node(1).set("console.listener", &console.to_string());
    cluster.start_nodes();
    cluster.node(1).wait_for_line(&["console at"]);
    let (browser, tools) = (&mut Browser::start(), cluster.tools());
    let password = Password::of(Protection::ADMINISTRATOR, None).secret;
    browser.open(&format!("http://{console}/"));
    log_in(browser, Protection::ADMINISTRATOR, &password);

    creates_and_changes_a_topic(browser, &tools);
    resets_and_deletes_a_group(browser, &tools);
    sets_and_deletes_a_quota(browser, &tools);
    creates_a_user_with_acls(browser, &tools);
    a_consumer_sees_only_the_buttons_that_acls_allow(browser, &cluster);
    log_in(browser, Protection::ADMINISTRATOR, &password);
    deletes_records_the_topic_and_the_user(browser, &tools);
    cluster.node(1).wait_for_line(&["audit: changed", "User:admin", "deleted topic orders"]);

    cluster.node(1).set("console.write.enable", "false");
    cluster.node(1).restart();
    log_in(browser, Protection::ADMINISTRATOR, &password);
    browser.wait_for("Read-only");
    browser.wait_for("SCRAM-SHA-512");
    assert_eq!(browser.evaluate("document.querySelectorAll('main button').length"), json!(0));
    // The browser also reports each rejected request.
    browser.complaints.retain(|complaint| !complaint.contains("Failed to load resource"));
    assert_eq!(browser.complaints, Vec::<String>::new());
}
