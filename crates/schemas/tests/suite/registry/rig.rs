//! A registry with its log, and scripts of requests with the responses that they must get.

use std::collections::BTreeMap;

use raftsman_schemas::registry::{Record, Registry, Request, Response, Right, Skipped, decide, respond};
use serde_json::Value;

/// In a script, `$A` is the first of these as a JSON string. All are spelled as they are stored.
const SCHEMAS: &[(&str, &str)] = &[
    ("$A", r#"{"type":"record","name":"R","fields":[{"name":"a","type":"int"}]}"#),
    // Adds a field with a default to A.
    (
        "$B",
        r#"{"type":"record","name":"R","fields":[{"name":"a","type":"int"},{"name":"b","type":"int","default":0}]}"#,
    ),
    // Reads B, but not A.
    ("$C", r#"{"type":"record","name":"R","fields":[{"name":"a","type":"int"},{"name":"b","type":"int"}]}"#),
    ("$INT", r#""int""#),
    ("$LONG", r#""long""#),
    ("$TEXT", r#""string""#),
    // Refers to R.
    ("$OUTER", r#"{"type":"record","name":"Outer","fields":[{"name":"r","type":"R"}]}"#),
    // Refers to Outer.
    ("$TOP", r#"{"type":"record","name":"Top","fields":[{"name":"o","type":"Outer"}]}"#),
];

/// Also turns `@R:s:1` into the field `references` with that name, subject and version.
pub fn expand(text: &str) -> String {
    let mut text = text.to_owned();
    while let Some((before, rest)) = text.split_once('@') {
        let (reference, after) = rest.split_at(rest.find([',', '}']).unwrap());
        let (name, rest) = reference.split_once(':').unwrap();
        let (subject, version) = rest.rsplit_once(':').unwrap();
        text =
            format!(r#"{before}"references":[{{"name":"{name}","subject":"{subject}","version":{version}}}]{after}"#);
    }
    for (name, schema) in SCHEMAS {
        if text.contains(name) {
            text = text.replace(name, &Value::from(*schema).to_string());
        }
    }
    text
}

/// `line` is a method, a URL, and a body if there is one. A body `$A` means `{"schema":$A}`.
pub fn request(line: &str) -> Result<Request, Response> {
    let mut words = line.trim().splitn(3, ' ');
    let (method, url, body) = (words.next().unwrap(), words.next().unwrap(), words.next().unwrap_or("").trim());
    let (path, query) = url.split_once('?').unwrap_or((url, ""));
    let body = if body.starts_with('$') { format!(r#"{{"schema":{body}}}"#) } else { body.to_owned() };
    Request::parse(method, path, query, expand(&body).as_bytes(), "cluster-1")
}

#[derive(Clone)]
pub struct Rig {
    pub registry: Registry,
    pub log: Vec<(i64, Record)>,
    pub allowed: fn(Right, Option<&str>) -> bool,
    pub extended: bool,
}

impl Rig {
    pub fn new() -> Self {
        Self { registry: Registry::default(), log: Vec::new(), allowed: |_, _| true, extended: false }
    }

    pub fn after(script: &str) -> Self {
        let mut rig = Self::new();
        rig.run(script);
        rig
    }

    pub fn append(&mut self, offset: i64, record: Record) -> Option<Skipped> {
        let skipped = self.registry.replay(offset, &record.key, record.value.as_deref());
        self.log.push((offset, record));
        skipped
    }

    /// Appends a record of another registry. The value `-` is a tombstone.
    pub fn write(&mut self, key: &str, value: &str) -> Option<Skipped> {
        let value = (value != "-").then(|| expand(value).into_bytes());
        self.append(self.registry.next_offset(), Record { key: key.into(), value })
    }

    pub fn send(&mut self, line: &str) -> Response {
        request(line).map_or_else(|rejection| rejection, |request| self.serve(request))
    }

    pub fn serve(&mut self, request: Request) -> Response {
        let request = request.with_extended_fields(self.extended);
        if !request.writes() {
            return respond(&self.registry, &request, &self.allowed);
        }
        let decision = decide(&self.registry, &request, &self.allowed);
        assert!(decision.response.status == 200 || decision.records.is_empty());
        for record in decision.records {
            assert_eq!(self.append(self.registry.next_offset(), record), None);
        }
        decision.response
    }

    /// Each line is a request, and what it must get: after `=>` exactly this JSON, after `=!` an
    /// error's code and words of its message, and otherwise any success. A line `WRITE key value`
    /// is a record of another registry, whose value may be empty. The JSON of a version may omit its GUID.
    #[track_caller]
    pub fn run(&mut self, script: &str) {
        for line in script.replace("\n        =", " =").lines().map(str::trim).filter(|line| !line.is_empty()) {
            if let Some(record) = line.strip_prefix("WRITE ") {
                let (key, value) = record.split_once(' ').unwrap_or((record, ""));
                assert_eq!(self.write(key, value), None, "{line}");
            } else if let Some((request, error)) = line.split_once(" =! ") {
                let Response { status, body } = self.send(request);
                let body: Value = serde_json::from_str(&body).unwrap();
                let (code, words) = error.split_once(' ').unwrap_or((error, ""));
                assert_eq!(body["error_code"].to_string(), code, "{line}\n{body}");
                assert_eq!(status.to_string(), code[..3], "{line}");
                assert!(body["message"].as_str().unwrap().contains(words), "{line}\n{body}");
            } else {
                let (request, expected) = line.split_once(" => ").unwrap_or((line, ""));
                let Response { status, body } = self.send(request);
                assert_eq!(status, 200, "{line}\n{body}");
                if !expected.is_empty() {
                    let json = |text: &str| serde_json::from_str::<Value>(text).unwrap();
                    let (mut body, expected) = (json(&body), json(&expand(expected)));
                    if let Some(fields) = body.as_object_mut().filter(|_| request.starts_with("GET /subjects/")) {
                        fields.retain(|name, _| name != "guid" || expected.get(name).is_some());
                    }
                    assert_eq!(body, expected, "{line}");
                }
            }
        }
    }

    /// A new registry that has replayed the records that `keeps`.
    pub fn replayed(&self, keeps: impl Fn(i64, &Record) -> bool) -> Self {
        let mut rig = Self { extended: self.extended, ..Self::new() };
        for (offset, record) in self.log.iter().filter(|(offset, record)| keeps(*offset, record)) {
            rig.append(*offset, record.clone());
        }
        rig
    }

    /// A new registry after the log was compacted below `end`, and its tombstones there expired.
    pub fn compacted_below(&self, end: i64) -> Self {
        let cleaned = self.log.iter().filter(|(offset, _)| *offset < end);
        let last: BTreeMap<_, _> = cleaned.map(|(offset, record)| (&record.key, *offset)).collect();
        self.replayed(|offset, record| offset >= end || (last[&record.key] == offset && record.value.is_some()))
    }

    pub fn compacted(&self) -> Self {
        self.compacted_below(i64::MAX)
    }

    /// The records from this place in the log on, each as its key, a space and its value or `-`.
    pub fn written(&self, from: usize) -> Vec<String> {
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
        let line = |record: &Record| format!("{} {}", text(&record.key), text(record.value.as_deref().unwrap_or(b"-")));
        self.log[from..].iter().map(|(_, record)| line(record)).collect()
    }
}
