//! Agreement with Apache Avro for Java, which `Oracle.java` asks.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::Command;

use base64::prelude::{BASE64_STANDARD, Engine};
use raftsman_schemas::Dialect;
use raftsman_schemas::avro::AvroSchema;
use rand::SeedableRng;
use rand::rngs::SmallRng;
use serde_json::{Value, json};

use super::generate::Generator;
use super::parse_with;
use super::texts::{ACCEPTED, REJECTED};

const PAIRS: u64 = 16_000;

struct Side {
    imports: Vec<String>,
    text: String,
}

struct Case {
    reader: Side,
    writer: Side,
    /// A value of the writer's schema.
    payload: Option<Vec<u8>>,
}

fn generated_side(seed: u64, noise_seed: u64) -> (Side, Option<Vec<u8>>) {
    let mut generator = Generator::new(noise_seed, [0.01, 0.03, 0.1][seed as usize % 3]);
    let import = seed.is_multiple_of(5).then(|| generator.import(!seed));
    let tree = generator.schema(seed);
    let side = Side { imports: import.iter().map(|it| generator.text(it)).collect(), text: generator.text(&tree) };
    let is_raw = tree == "bytes" || tree["type"] == "bytes";
    let payload = parse_with(&side.text, &side.imports).ok().filter(|_| !is_raw).map(|schema| {
        schema.encode(&generator.sample(&tree, &mut SmallRng::seed_from_u64(seed), 6, true).to_string()).unwrap()
    });
    (side, payload)
}

fn cases() -> Vec<Case> {
    let generated = (0..PAIRS).map(|seed| {
        let (writer, payload) = generated_side(seed, 2 * seed);
        Case { reader: generated_side(seed, 2 * seed + 1).0, writer, payload }
    });
    let side = |text| Side { imports: Vec::new(), text: super::json(text) };
    let tables = ACCEPTED.iter().chain(REJECTED);
    generated.chain(tables.map(|(text, _)| Case { reader: side(text), writer: side(text), payload: None })).collect()
}

fn ask_java(cases: &[Case]) -> Vec<Value> {
    let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/suite/avro");
    let work = Path::new(env!("CARGO_TARGET_TMPDIR")).join("avro-oracle");
    let run = |command: &mut Command| assert!(command.current_dir(&work).status().unwrap().success(), "{command:?}");
    fs::create_dir_all(&work).unwrap();
    let side = |side: &Side| json!({"imports": side.imports, "text": side.text});
    let question = |case: &Case| {
        let payload = case.payload.as_ref().map(|payload| BASE64_STANDARD.encode(payload));
        json!({"reader": side(&case.reader), "writer": side(&case.writer), "payload": payload}).to_string() + "\n"
    };
    fs::write(work.join("questions"), cases.iter().map(question).collect::<String>()).unwrap();
    run(Command::new("mvn")
        .args(["--quiet", "--batch-mode", "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies"])
        .arg(format!("-DoutputDirectory={}", work.display()))
        .arg("-f")
        .arg(sources.join("pom.xml")));
    run(Command::new("java")
        .args(["-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", "*"])
        .arg(sources.join("Oracle.java"))
        .args(["questions", "answers"]));
    fs::read_to_string(work.join("answers")).unwrap().lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[derive(Default)]
struct Tally {
    counts: BTreeMap<String, usize>,
    /// The shortest for each subject.
    disagreements: BTreeMap<String, String>,
}

impl Tally {
    fn note(&mut self, subject: &str, agrees: bool, details: impl FnOnce() -> String) {
        *self.counts.entry(format!("{subject}{}", if agrees { "" } else { ", disagreeing" })).or_default() += 1;
        if !agrees {
            let details = details();
            if self.disagreements.get(subject).is_none_or(|other| details.len() < other.len()) {
                self.disagreements.insert(subject.to_owned(), details);
            }
        }
    }

    fn parse(&mut self, side: &Side, java: &Value) -> Option<AvroSchema> {
        let schema = parse_with(&side.text, &side.imports);
        let ours = schema.as_ref().map(AvroSchema::canonical_text);
        let subject = if java["text"].is_string() { "printed" } else { "refused" };
        self.note(subject, ours.as_deref().ok() == java["text"].as_str(), || format!("{java} {ours:?} {}", side.text));
        schema.ok()
    }

    fn compare(&mut self, reader: &AvroSchema, writer: &AvroSchema, java_rules: &[Value]) {
        let theirs: BTreeSet<_> = java_rules.iter().filter_map(Value::as_str).collect();
        let ours: BTreeSet<_> = reader.problems_reading(writer).iter().map(|problem| problem.rule).collect();
        // Unlike Java, we also say why a union's branch cannot be read, and name a branch that
        // leads back to a broken record.
        let union_rule = "MISSING_UNION_BRANCH";
        let agrees = ours.is_empty() == theirs.is_empty()
            && ours.is_superset(&theirs)
            && (theirs.contains(union_rule) || ours.difference(&theirs).all(|rule| *rule == union_rule));
        let details = || format!("{theirs:?} {ours:?} {} {}", reader.canonical_text(), writer.canonical_text());
        self.note(if theirs.is_empty() { "compatible" } else { "incompatible" }, agrees, details);
        theirs.iter().for_each(|rule| self.note(rule, true, String::new));
    }

    fn compare_value(&mut self, schema: &AvroSchema, payload: &[u8], java_json: &str) {
        // Java's JSON encoder fails on a few mutually recursive records.
        if java_json.starts_with("java.lang.NullPointerException") {
            return self.note("not shown by Java", true, String::new);
        }
        let decode = |payload: &[u8]| serde_json::from_str::<Value>(&schema.decode(payload).unwrap()).unwrap();
        let agrees = serde_json::from_str::<Value>(java_json).is_ok_and(|theirs| theirs == decode(payload))
            && schema.encode(java_json).is_ok_and(|again| decode(&again) == decode(payload));
        self.note("decoded", agrees, || format!("{java_json} {} {}", decode(payload), schema.canonical_text()));
    }
}

#[test]
#[ignore = "long: 16,000 pairs of schemas, and needs Java and Maven"]
fn java_agrees_on_validity_texts_compatibility_and_payloads() {
    let cases = cases();
    let responses = ask_java(&cases);
    assert_eq!(responses.len(), cases.len());
    let mut tally = Tally::default();
    for (case, java) in cases.iter().zip(&responses) {
        let schemas = tally.parse(&case.reader, &java["reader"]).zip(tally.parse(&case.writer, &java["writer"]));
        let (Some((reader, writer)), Some(rules)) = (schemas, java["rules"].as_array()) else { continue };
        tally.compare(&reader, &writer, rules);
        if let Some(payload) = &case.payload {
            tally.compare_value(&writer, payload, java["json"].as_str().unwrap());
        }
    }
    println!("{:#?}", tally.counts);
    tally.disagreements.iter().for_each(|(subject, details)| println!("{subject}: {details}"));
    assert!(tally.disagreements.is_empty());
    for (subject, least) in [("compatible", 5000), ("incompatible", 5000), ("decoded", 14_900), ("refused", 100)] {
        assert!(tally.counts[subject] >= least, "too few cases are {subject}");
    }
}
