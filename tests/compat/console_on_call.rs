//! The console in a browser, as somebody on call uses it.

use std::time::Duration;

use bytes::Bytes;
use raftsman_client::{
    Client, ClientOptions, ConsumerOptions, ConsumerRecord, GroupConsumer, GroupOptions, KeyHash, OffsetReset,
    Producer, ProducerOptions, ProducerRecord, ReadRequest,
};
use raftsman_testkit::{ClusterOptions, Need, ProcessCluster, WAIT_TIMEOUT, require, wait_until};
use raftsman_types::TopicPartition;
use serde_json::json;
use tokio::runtime::Runtime;

use crate::compat::browser::Browser;
use crate::compat::console_reading::{record, show, text};

struct Rig {
    browser: Browser,
    client: Client,
    runtime: Runtime,
}

impl Rig {
    fn write(&self, records: Vec<ProducerRecord>) {
        self.runtime.block_on(async {
            let producer = Producer::new(self.client.clone(), ProducerOptions::default());
            let mut deliveries = Vec::new();
            for record in records {
                deliveries.push(producer.send(record).await.expect("the topic exists"));
            }
            for delivery in deliveries {
                delivery.await.expect("the record is acknowledged");
            }
        });
    }

    fn read(&self, topic: &str, partition: i32) -> Vec<ConsumerRecord> {
        let at = TopicPartition { topic: topic.into(), partition };
        let request = ReadRequest { from: 0, max_bytes: 1 << 20, max_wait: Duration::ZERO, read_committed: false };
        self.runtime.block_on(self.client.read_records(&at, request)).expect("the partition is readable").records
    }

    fn wait_for_charted_lag(&mut self, lag: usize) {
        let legend = "document.querySelector('[aria-label=\"Consumer lag\"] strong')";
        self.browser.wait_until(&format!("{legend}?.innerText === '{lag}'"));
    }

    fn sees_lag_rise_and_fall(&mut self) {
        let jobs = || vec![record("jobs", None, b"job"); 300];
        self.write(jobs());
        let timeout = Duration::from_secs(600);
        let options = GroupOptions {
            group_id: "billing".to_owned(),
            auto_commit: false,
            session_timeout: timeout,
            rebalance_timeout: timeout,
            ..GroupOptions::default()
        };
        let earliest = ConsumerOptions { offset_reset: OffsetReset::Earliest, ..ConsumerOptions::default() };
        let join = async { GroupConsumer::new(self.client.clone(), vec!["jobs".into()], options, earliest) };
        let mut member = self.runtime.block_on(join);
        wait_until("the member to get records", WAIT_TIMEOUT, || {
            !self.runtime.block_on(member.poll(Duration::from_secs(1))).expect("the member joins").is_empty()
        });
        show(&mut self.browser, "#/groups/billing", &["The lag is up to 300 records", "committed no offset"]);
        self.wait_for_charted_lag(300);
        for lag in [600, 900] {
            self.write(jobs());
            self.wait_for_charted_lag(lag);
        }
        self.browser.wait_until("/Falling behind by|Stalled/.test(document.body.innerText)");

        let records = self.read("jobs", 0);
        let mut commit = |rig: &mut Rig, lag: usize| {
            member.processed(&records[899 - lag]);
            rig.runtime.block_on(member.commit()).expect("the member commits");
            rig.wait_for_charted_lag(lag);
            text(&mut rig.browser, "main")
        };
        assert!((1..9).rev().any(|step| commit(self, 100 * step).contains("Catching up by")));
        commit(self, 0);
        self.browser.wait_for("The group has no lag");
        // The line's distances from the top, on a scale of 1,000 records.
        let drawn = "[...document.querySelectorAll('[aria-label=\"Consumer lag\"] .line')]\
                     .flatMap(line => line.getAttribute('d').match(/ \\d+/g)).map(y => 1000 - y)";
        let drawn = self.browser.evaluate(drawn);
        let drawn = drawn.as_array().expect("it is a list").iter().filter_map(|lag| lag.as_i64());
        // A sample between the member's join and its assignment has a lag of zero.
        let drawn = Vec::from_iter(drawn.skip_while(|lag| *lag == 0));
        let (rise, fall) = drawn.split_at(drawn.iter().position(|lag| *lag == 900).expect("the peak is drawn"));
        assert!(rise.starts_with(&[300]) && rise.is_sorted() && fall.iter().rev().is_sorted(), "{drawn:?}");
        self.runtime.block_on(member.close()).expect("the member leaves");
    }

    /// Writes a record to a partition of `parcels`, and commits an offset for the group `shipping`.
    fn ship(&self, partition: i32, offset: i64) {
        self.write(vec![ProducerRecord { partition: Some(partition), ..record("parcels", None, b"parcel") }]);
        let offsets = [(TopicPartition { topic: "parcels".into(), partition }, offset)].into();
        self.runtime.block_on(self.client.alter_offsets("shipping", &offsets)).expect("the offset is committed");
    }

    fn sees_the_group_that_is_stalled_in_one_partition(&mut self) {
        show(&mut self.browser, "#/", &["Latest events"]);
        let mut shipped = 0;
        wait_until("the front page to name the stalled group", WAIT_TIMEOUT, || {
            shipped += 1;
            self.ship(1, shipped);
            text(&mut self.browser, "h1") == "Group shipping is stalled"
        });
        assert!(text(&mut self.browser, ".findings").contains("no progress in parcels-0 for"));
        self.browser.click("shipping");
        self.browser.wait_for("Stalled: no progress in parcels-0 for");
        show(&mut self.browser, "#/topics", &["Records/s"]);
        let cells = "document.querySelector('[data-key=parcels]').cells";
        self.browser
            .wait_until(&format!("parseFloat({cells}[3].innerText) > 0 && /^7.days$/.test({cells}[4].innerText)"));
        self.ship(0, 2);
        show(&mut self.browser, "#/", &["All is well"]);
    }

    fn resends_dead_letters(&mut self) {
        let header = |name: &str, value: &[u8]| (name.to_owned(), Some(Bytes::copy_from_slice(value)));
        let spring = |value: &[u8]| ProducerRecord {
            headers: vec![
                header("trace", b"7"),
                header("kafka_dlt-original-topic", b"orders"),
                header("kafka_dlt-original-partition", &2i32.to_be_bytes()),
                header("kafka_dlt-original-timestamp", &1_700_000_000_000i64.to_be_bytes()),
                header("kafka_dlt-exception-stacktrace", b"Timeout\n\tat Billing.pay"),
            ],
            ..record("dlq", Some(b"k"), value)
        };
        let origin = [("topic", "orders"), ("partition", "2"), ("offset", "0")];
        let headers = origin.map(|(name, value)| header(&format!("__dlq.errors.{name}"), value.as_bytes())).into();
        let reference = ProducerRecord { topic: "dlq".into(), headers, ..ProducerRecord::default() };
        let failed = ProducerRecord { partition: Some(2), ..record("orders", None, b"failed") };
        self.write(vec![failed, spring(b"first"), spring(b"skipped"), reference]);

        show(&mut self.browser, "#/topics/dlq?record=0:0", &["2023-11-14 22:13:20", "0 of 3 dead letters"]);
        assert_eq!(text(&mut self.browser, ".headers pre"), "Timeout\n\tat Billing.pay");
        self.browser.click("Select all listed");
        self.browser.wait_for("3 of 3 dead letters");
        self.browser.evaluate("document.querySelector('[aria-label=\"Select 0:1\"]').click()");
        self.browser.wait_for("2 of 3 dead letters");
        self.browser.click("Resend selected");
        self.browser.click("Resend");
        self.browser.wait_until("!document.querySelector('dialog')");
        let resent = self.read("orders", 2).into_iter().skip(1).map(|record| (record.value, record.headers));
        let expected = [(Some("first".into()), vec![header("trace", b"7")]), (Some("failed".into()), Vec::new())];
        assert_eq!(Vec::from_iter(resent), expected);
    }

    fn registers_a_schema(&mut self) {
        let schema = |of| json!({ "type": "record", "name": "User", "fields": [{ "name": "city", "type": of }] });
        let browser = &mut self.browser;
        browser.click("Schemas");
        browser.click("Register a schema");
        browser.fill("Subject", "users-value");
        browser.fill("Schema", &schema("string").to_string());
        browser.click("Check compatibility");
        browser.click("Register");
        browser.click("Register a new version");
        browser.fill("Schema", &schema("int").to_string());
        browser.click("Check compatibility");
        browser.wait_for("The schema is not compatible");
        assert!(text(browser, "div.stale").contains("city"));
        assert_eq!(text(browser, "dialog .primary"), "Check compatibility");
        show(browser, "#/topics", &["Internal ("]);
        assert!(!text(browser, "main").contains("_schemas"));
    }

    fn writes_a_sample_to_the_partition_that_librdkafka_chose(&mut self) {
        let keys = Vec::from_iter((0..20).map(|n| format!("user-{n}")));
        let partition = |key: &str| KeyHash::Crc32.partition(key.as_bytes(), 3);
        let placed = |key: &String| ProducerRecord {
            partition: Some(partition(key)),
            ..record("users", Some(key.as_bytes()), b"")
        };
        self.write(keys.iter().map(placed).collect());
        let key = keys.iter().find(|key| KeyHash::Murmur2.partition(key.as_bytes(), 3) != partition(key));
        let key = key.expect("the hashes differ");
        let browser = &mut self.browser;
        show(browser, "#/topics/users", &["user-19"]);
        browser.click("Write a record");
        browser.fill("Key", key);
        browser.wait_until("document.querySelector('[name=Valueformat]').value === 'schema'");
        browser.click("Insert a sample value");
        browser.wait_until("document.querySelector('[name=value]').value.includes('city')");
        browser.click("Write");
        browser.wait_for(r#"{"city":"text"}"#);
        let written = self.read("users", partition(key)).pop().and_then(|record| record.value);
        assert_eq!(written.as_deref(), Some(&b"\0\0\0\0\x01\x08text"[..]));
    }
}

#[test]
#[ignore = "needs Chromium"]
fn a_browser_follows_a_stuck_group_resends_dead_letters_and_registers_a_schema() {
    require(&[Need::Chromium]);
    let settings = [("console.write.enable", "true"), ("group.initial.rebalance.delay.ms", "0")];
    let mut cluster = ProcessCluster::prepare(&ClusterOptions::new(1, &settings));
    let [console, _] = ["console.listener", "schema.registry.listener"].map(|key| {
        let address = cluster.node(1).free_address();
        cluster.node(1).set(key, &address.to_string());
        address
    });
    cluster.start_nodes();
    for (topic, partitions) in [("jobs", 1), ("orders", 3), ("dlq", 1), ("users", 3), ("parcels", 2)] {
        cluster.tools().create_topic(topic, partitions, 1);
    }
    let runtime = Runtime::new().expect("a runtime can be made");
    let client = runtime.block_on(Client::connect(&cluster.bootstrap_servers(), ClientOptions::default()));
    let mut rig = Rig { browser: Browser::start(), client: client.expect("the cluster responds"), runtime };
    rig.browser.open(&format!("http://{console}/"));
    rig.browser.wait_for("All is well");
    // The stall develops during the other steps.
    rig.ship(0, 0);
    rig.sees_lag_rise_and_fall();
    rig.resends_dead_letters();
    rig.registers_a_schema();
    rig.writes_a_sample_to_the_partition_that_librdkafka_chose();
    rig.sees_the_group_that_is_stalled_in_one_partition();
    // A node that responds late is no fault of the page.
    rig.browser.complaints.retain(|complaint| !complaint.contains("502"));
    assert_eq!(rig.browser.complaints, Vec::<String>::new());
}
