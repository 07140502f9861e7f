//! The registry, the proxy and the console at their documented limits, on a node with 512 MiB.

use std::net::SocketAddr;

use base64::prelude::{BASE64_STANDARD, Engine};
use raftsman_testkit::{WAIT_TIMEOUT, http, wait_until};
use serde_json::{Value, json};

use crate::cluster::registry::rig::RegistryCluster;

const MIB: usize = 1 << 20;
const AVRO_POINTS: &str = "{'type':'map','values':{'type':'array','items':{'type':'map','values':'int'}}}";
const PROTOBUF_POINTS: &str = "syntax='proto3'; message S { repeated P p = 1; } message P { int32 x = 1; }";
const POINTS: &str = "{'p':[<<{'x':1},>>{}]}";

struct Node {
    registry: RegistryCluster,
    proxy: SocketAddr,
    console: SocketAddr,
}

impl Node {
    fn start() -> Node {
        let settings = [("console.write.enable", "true"), ("message.max.bytes", "9000000"), ("num.partitions", "1")];
        let mut registry = RegistryCluster::prepare(1, &settings);
        let node = registry.cluster.node(1);
        let (proxy, console) = (node.free_address(), node.free_address());
        node.set("http.proxy.listener", &proxy.to_string());
        node.set("console.listener", &console.to_string());
        node.limit_memory(512 * MIB);
        registry.cluster.start_nodes();
        wait_until("the proxy to serve", WAIT_TIMEOUT, || send(proxy, "GET /topics", "").status == 200);
        Node { registry, proxy, console }
    }

    fn create_topic(&self, name: &str, settings: &Value) {
        expect(
            self.console,
            &format!("POST /api/create-topic?name={name}"),
            &json!({"settings": settings}).to_string(),
            200,
            "",
        );
    }

    fn cluster_path(&self) -> String {
        let clusters: Value = send(self.proxy, "GET /v3/clusters", "").body.parse().expect("the answer is JSON");
        format!("/v3/clusters/{}", clusters["data"][0]["cluster_id"].as_str().expect("there is a cluster"))
    }

    /// Reads the first record through the proxy and through each route of the console.
    fn read(&self, topic: &str, format: &str, status: u16, words: &str) {
        let settings = json!({"name": "i", "format": format, "auto.offset.reset": "earliest"});
        expect(self.proxy, &format!("POST /consumers/{topic}"), &settings.to_string(), 200, "");
        let (instance, partitions) =
            (format!("/consumers/{topic}/instances/i"), json!([{"topic": topic, "partition": 0}]));
        expect(
            self.proxy,
            &format!("POST {instance}/assignments"),
            &json!({"partitions": partitions}).to_string(),
            204,
            "",
        );
        expect(self.proxy, &format!("GET {instance}/records?timeout=50000"), "", status, words);
        for route in ["records?text=none", "records?export=1", "record?", "record-part?part=value&decoded=1"] {
            flood(self.console, &format!("GET /api/{route}&topic={topic}&partition=0&offset=0"), "", 2);
        }
    }
}

/// `line` is a method, a path, and the proxy's format if the body has records.
#[track_caller]
fn send(address: SocketAddr, line: &str, body: &str) -> http::Response {
    let words: Vec<_> = line.split(' ').collect();
    let media = words.get(2).map_or("json".to_owned(), |format| format!("vnd.kafka.{format}.v2+json"));
    let headers = &format!("Content-Type: application/{media}\nX-Raftsman-Console: 1");
    let response = http::Request { method: words[0], path: words[1], headers, body }.send(address);
    println!("{line} with {} bytes: {} {:.150}", body.len(), response.status, response.body);
    response
}

#[track_caller]
fn expect(address: SocketAddr, line: &str, body: &str, status: u16, words: &str) {
    let response = send(address, line, body);
    assert!(
        response.status == status && response.body.contains(words),
        "{line}: {} {:.300}",
        response.status,
        response.body
    );
}

/// Sends a request from several clients at once. Each must get a response other than an internal error.
fn flood(address: SocketAddr, line: &str, body: &str, clients: usize) {
    std::thread::scope(|scope| {
        for _ in 0..clients {
            scope.spawn(|| assert_ne!(send(address, line, body).status, 500, "{line}"));
        }
    });
}

/// Repeats the part between `<<` and `>>` to just below `bytes`, with a new number for each `@`.
fn filled(template: &str, bytes: usize) -> String {
    let template = template.replace('\'', "\"");
    let (before, rest) = template.split_once("<<").expect("the template repeats");
    let (item, after) = rest.split_once(">>").expect("the template repeats");
    let count = (bytes - 500 - template.len()) / item.replace('@', "100000").len();
    let numbered = || (100_000..100_000 + count).map(|number| item.replace('@', &number.to_string())).collect();
    [before, &if item.contains('@') { numbered() } else { item.repeat(count) }, after].concat().replace(",]", "]")
}

fn record(id: i32, value: &str) -> String {
    format!(r#"{{"value_schema_id":{id},"records":[{{"value":{value}}}]}}"#)
}

#[test]
fn many_patterns_and_a_large_value_leave_the_node_running() {
    let node = Node::start();
    for number in 100..200 {
        let schema = json!({"pattern": format!(r"^[\p{{L}} ]{{1,{number}}}$")}).to_string();
        let id = node.registry.register(&format!("s{number}"), "JSON", &schema);
        expect(node.proxy, "POST /topics/t jsonschema", &record(id, "\"Anna\""), 200, "offsets");
    }
    let id = node.registry.register("points", "PROTOBUF", &PROTOBUF_POINTS.replace('\'', "\""));
    expect(node.proxy, "POST /topics/t protobuf", &record(id, &filled(POINTS, 6 * MIB)), 422, "MiB of memory");
}

#[test]
#[ignore = "long: parses the largest schemas many times"]
fn the_largest_schemas_fit() {
    let node = Node::start();
    let registry = node.registry.address(1);
    for (subject, (kind, template, bytes, status)) in [
        ("AVRO", "{'type':'record','name':'R','doc':'V','fields':[<<{'name':'f@','type':'int'},>>{'name':'z','type':'int'}]}", 4 * MIB, 200),
        ("AVRO", "{'type':'enum','name':'E','doc':'V','symbols':[<<'s@',>>'z']}", 4 * MIB, 200),
        ("AVRO", "{'type':'int','a':[<<[0],>>'V']}", 4 * MIB, 422),
        ("PROTOBUF", "syntax='proto3'; message Z { int32 V = 1; } <<message M@ { Z f = 1; }>>", 690_000, 200),
        ("JSON", "{'title':'V','properties':{<<'p@':{'maxLength':9},>>'z':true}}", 1_290_000, 200),
        ("JSON", "{'title':'V','properties':{<<'p@':{'maxLength':9},>>'z':true}}", 300_000, 200),
        ("JSON", "{'title':'V','enum':[<<@,>>0]}", 4 * MIB, 200),
        ("JSON", "{'enum':[<<[[0]],>>'V']}", 4 * MIB, 422),
    ].into_iter().enumerate() {
        let text = filled(template, bytes);
        let [first, second] = ["a", "b"].map(|name| json!({"schemaType": kind, "schema": text.replace('V', name)}).to_string());
        expect(registry, &format!("POST /subjects/{subject}/versions"), &first, status, "");
        flood(registry, &format!("POST /compatibility/subjects/{subject}/versions"), &second, 2);
        flood(registry, &format!("POST /subjects/{subject}?normalize=true&format=resolved"), &first, 2);
        flood(node.console, "GET /api/records?topic=t&limit=1", "", 1);
        flood(node.console, &format!("GET /api/schema?subject={subject}&compare=1"), "", 1);
        let record = json!({"value": {"subject": subject.to_string(), "data": {}}}).to_string();
        flood(node.proxy, &format!("POST {}/topics/t/records", node.cluster_path()), &record, 1);
    }
}

#[test]
#[ignore = "long: sends the largest body to each route"]
fn the_largest_bodies_and_lists_fit() {
    let node = Node::start();
    let registry = node.registry.address(1);
    node.create_topic("t", &json!({}));
    for route in ["POST /subjects/s/versions", "POST /subjects/s", "PUT /config", "PUT /mode"] {
        flood(registry, route, &filled(POINTS, 8 * MIB), 10);
    }
    let large = filled("{'title':'<<a>>'}", 4 * MIB);
    (0..15).for_each(|subject| _ = node.registry.register(&subject.to_string(), "JSON", &large));
    flood(registry, "GET /schemas", "", 4);
    expect(node.console, "POST /api/record", &filled("{'topic':'t','value':{'text':'<<a>>'}}", MIB / 2), 200, "offset");
    let records = filled(&format!("{{'records':[<<{{'value':'{}'}},>>{{}}]}}", "a".repeat(156)), 8 * MIB);
    expect(node.proxy, "POST /topics/t/partitions/0 binary", &records, 200, "offsets");
    flood(node.proxy, "POST /topics/t json", &records, 5);
    expect(node.proxy, "POST /consumers/g", r#"{"name":"i"}"#, 200, "");
    let partitions = "{'partitions':[<<{'topic':'t','partition':@},>>{'topic':'t','partition':0}]}";
    let offsets = "{'offsets':[<<{'topic':'t','partition':@,'offset':0},>>{'topic':'t','partition':0,'offset':0}]}";
    for (route, template) in [
        ("assignments", partitions),
        ("positions/beginning", partitions),
        ("positions/end", partitions),
        ("positions", offsets),
        ("offsets", offsets),
        ("subscription", "{'topics':[<<'@',>>'t']}"),
    ] {
        flood(node.proxy, &format!("POST /consumers/g/instances/i/{route}"), &filled(template, MIB / 4), 8);
    }
    for route in ["/consumers/g".to_owned(), format!("{}/topics", node.cluster_path())] {
        flood(node.proxy, &format!("POST {route}"), &filled(POINTS, MIB / 4), 8);
    }
    let rules = "[<<{'principal':'User:@','resource':'Topic','name':'t','pattern':'Literal','host':'*',\
                 'permission':'Allow','operations':['Read']},>>]";
    for (route, template, bytes, clients) in [
        ("record", "{'topic':'t','headers':[<<['',null],>>['',null]]}", 8 * MIB, 3),
        ("record", "{'topic':'none','value':{'text':'<<a>>'}}", 8 * MIB, 70),
        (
            "record",
            "{'topic':'t','original':{'topic':'t','partition':0,'offset':0},'headers':[<<['',{'copy':'value'}],>>]}",
            100_000,
            2,
        ),
        ("create-topic", "{'settings':{<<'@':'',>>'':''}}", MIB / 2, 2),
        ("topic-settings", "{<<'@':'',>>'':''}", MIB / 2, 2),
        ("add-partitions", POINTS, MIB / 2, 2),
        ("delete-records", POINTS, MIB / 2, 2),
        ("reset-offsets", offsets, 4 * MIB, 2),
        ("user", "{'password':'p','mechanisms':[<<'a',>>'']}", MIB / 2, 2),
        ("create-acls", rules, MIB / 2, 2),
        ("delete-acls", rules, MIB / 2, 2),
        ("quota", "{'entity':{'user':'u'},'limits':{<<'@':'1',>>'':'1'}}", MIB / 2, 2),
    ] {
        flood(node.console, &format!("POST /api/{route}?name=t"), &filled(template, bytes), clients);
    }
}

#[test]
#[ignore = "long: encodes, validates and decodes the largest values"]
fn the_largest_values_fit() {
    let node = Node::start();
    let validating = json!({"confluent.value.schema.validation": "true", "schema.validation.payload": "true"});
    for (kind, format, schema, largest) in [
        ("AVRO", "avro", AVRO_POINTS, 4 * MIB),
        ("PROTOBUF", "protobuf", PROTOBUF_POINTS, 4 * MIB),
        ("JSON", "jsonschema", "{'properties':{'p':{'items':{'properties':{'x':{'type':'integer'}}}}}}", MIB),
    ] {
        node.create_topic(kind, &validating);
        let subject = format!("{kind}-value");
        let id = node.registry.register(&subject, kind, &schema.replace('\'', "\""));
        for (bytes, statuses, words) in [(largest, [200, 200], "offset"), (8 * MIB, [422, 400], "MiB of memory")] {
            let value = filled(POINTS, bytes);
            let streamed = format!(r#"{{"value":{{"data":{value}}}}}"#);
            let typed = json!({"topic": kind, "value": {"json": {"subject": subject, "text": filled(POINTS, bytes.min(6 * MIB))}}});
            let console = node.console;
            std::thread::scope(|scope| {
                scope.spawn(|| expect(console, "POST /api/record", &typed.to_string(), statuses[1], words));
                expect(node.proxy, &format!("POST /topics/{kind} {format}"), &record(id, &value), statuses[0], words);
                expect(
                    node.proxy,
                    &format!("POST {}/topics/{kind}/records", node.cluster_path()),
                    &streamed,
                    200,
                    words,
                );
            });
        }
        node.read(kind, format, 200, r#"{"x":1}"#);
    }
    // Records of other producers: 2 million empty messages, and 4 MiB of small objects.
    let messages = [&[0, 0, 0, 0, 2, 0][..], &[10, 0].repeat(2 * MIB)].concat();
    let objects = [&[0, 0, 0, 0, 3], filled("[<<[[0]],>>0]", 4 * MIB).as_bytes()].concat();
    let [messages, objects] =
        [messages, objects].map(|it| json!({"records": [{"value": BASE64_STANDARD.encode(it)}]}).to_string());
    assert!(send(node.proxy, "POST /topics/JSON binary", &objects).body.contains("MiB of memory"));
    for (format, body) in [("protobuf", messages), ("jsonschema", objects)] {
        expect(node.proxy, &format!("POST /topics/raw-{format} binary"), &body, 200, "offset");
        node.read(&format!("raw-{format}"), format, 422, "memory");
    }
}

#[test]
#[ignore = "long: fills the registry"]
fn a_registry_that_is_full_rejects_new_schemas() {
    let node = Node::start();
    let body = filled("{'schema':'[]','metadata':{'tags':{<<'@':['a'],>>'V':['a']}}}", 140_000);
    let register = |number: i32| {
        let line = format!("POST /subjects/{number}/versions");
        send(node.registry.address(1), &line, &body.replace('V', &number.to_string()))
    };
    let rejection = (0..200).map(register).find(|response| response.status != 200).unwrap();
    assert!(rejection.body.contains("limit of 64 MiB"), "{}", rejection.body);
    assert_eq!(register(0).status, 200);
}

#[test]
#[ignore = "long: reads with the most consumer instances"]
fn all_consumer_instances_can_read_at_once() {
    let node = Node::start();
    let records = filled(&format!("{{'records':[<<{{'value':'{}'}},>>]}}", "a".repeat(4000)), 4 * MIB);
    expect(node.proxy, "POST /topics/t binary", &records, 200, "offsets");
    let instances = Vec::from_iter((0..256).map(|group| {
        let settings = r#"{"name":"i","auto.offset.reset":"earliest"}"#;
        expect(node.proxy, &format!("POST /consumers/{group}"), settings, 200, "");
        let (instance, partitions) =
            (format!("/consumers/{group}/instances/i"), r#"{"partitions":[{"topic":"t","partition":0}]}"#);
        expect(node.proxy, &format!("POST {instance}/assignments"), partitions, 204, "");
        instance
    }));
    std::thread::scope(|scope| {
        for instance in instances {
            let read = move || send(node.proxy, &format!("GET {instance}/records?timeout=5000"), "").body;
            scope
                .spawn(move || wait_until("the first records", 5 * WAIT_TIMEOUT, || read().contains(r#""offset":0,"#)));
        }
    });
}
