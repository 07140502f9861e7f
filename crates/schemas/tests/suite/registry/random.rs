//! Seeded sequences of requests, and mutated records and requests.

use std::collections::BTreeMap;

use raftsman_schemas::registry::{Record, Request, Subject};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::Value;

use super::rig::{Rig, expand};

const SUBJECTS: [&str; 4] = ["a", "b", ":.c:a", ":.c:b"];

fn pick<'a>(rng: &mut StdRng, choices: &[&'a str]) -> &'a str {
    choices.choose(rng).unwrap()
}

fn random_write(rng: &mut StdRng) -> String {
    let (subject, number) = (pick(rng, &SUBJECTS), rng.random_range(1..5));
    let scope = pick(rng, &[subject, subject, "", ":.c:"]);
    let schema = pick(rng, &["$A", "$B", "$C", "$INT", "$LONG", "$OUTER,@R:a:-1", "$A,\"metadata\":{}"]);
    let permanent = rng.random_bool(0.5);
    match rng.random_range(0..20) {
        0..7 => format!("POST /subjects/{subject}/versions {{\"schema\":{schema}}}"),
        7..9 => {
            let id = rng.random_range(1..30);
            format!("POST /subjects/{subject}/versions {{\"schema\":{schema},\"id\":{id},\"version\":{number}}}")
        }
        9..12 => format!("DELETE /subjects/{subject}/versions/{number}?permanent={permanent}"),
        12..16 => format!("DELETE /subjects/{subject}?permanent={permanent}"),
        16 => format!("PUT /config/{scope} {{\"compatibility\":\"{}\"}}", pick(rng, &["NONE", "NONE", "FULL"])),
        17 => format!("PUT /mode/{subject}?force=true {{\"mode\":\"{}\"}}", pick(rng, &["IMPORT", "READWRITE"])),
        _ => format!("DELETE /{}/{scope}", pick(rng, &["config", "mode", "contexts"])),
    }
}

/// All that the registry shows, and the ids that it would give next.
fn responds(rig: &Rig) -> Vec<String> {
    let mut lines = vec!["GET /schemas?deleted=true".to_owned(), "GET /contexts".into(), "GET /config".into()];
    for subject in SUBJECTS {
        lines.extend(["config", "mode"].map(|kind| format!("GET /{kind}/{subject}")));
        lines.push(format!("GET /subjects/{subject}/versions/latest/referencedby"));
        for version in rig.registry.versions(&Subject::new(subject)) {
            lines.push(format!("GET /schemas/ids/{}/versions?subject={subject}", version.id));
        }
    }
    lines.extend(["new", ":.c:new"].map(|subject| format!("POST /subjects/{subject}/versions $TEXT")));
    let mut rig = rig.clone();
    lines.iter().map(|line| format!("{line} {}", rig.send(line).body)).collect()
}

/// Rewrites the last record as an older registry would have spelled its key.
fn respell_last_key(rig: &Rig) -> Rig {
    let mut rig = rig.clone();
    if let Some((_, Record { key, value: Some(_) })) = rig.log.last_mut() {
        *key = serde_json::from_slice::<Value>(key).unwrap().to_string().into_bytes();
    }
    rig.replayed(|_, _| true)
}

#[test]
fn replay_and_compaction_change_no_response_and_no_id_is_given_twice() {
    let (mut registered, mut tombstones) = (0, 0);
    for seed in 0..8 {
        let rng = &mut StdRng::seed_from_u64(seed);
        let mut rig = Rig { extended: true, ..Rig::new() };
        let mut guids = BTreeMap::new();
        for step in 1..=150 {
            let line = random_write(rng);
            let written = rig.log.len();
            let response: Value = serde_json::from_str(&rig.send(&line).body).unwrap();
            if let Some(id) = response["id"].as_i64() {
                let earlier = guids.insert((line.contains(":.c:"), id), response["guid"].clone());
                let imported = line.contains("\"id\"");
                assert!(imported || earlier.is_none_or(|guid| guid == response["guid"]), "seed {seed}: {line}");
                registered += 1;
            }
            tombstones += rig.log[written..].iter().filter(|(_, record)| record.value.is_none()).count();
            if rig.log.len() > written && rng.random_bool(0.1) {
                rig = respell_last_key(&rig);
            }
            if step % 30 == 0 {
                let expected = responds(&rig);
                assert_eq!(responds(&rig.replayed(|_, _| true)), expected, "seed {seed}, step {step}");
                assert_eq!(responds(&rig.compacted()), expected, "seed {seed}, step {step}");
                rig = rig.compacted_below(rng.random_range(0..=rig.registry.next_offset()));
                assert_eq!(responds(&rig), expected, "seed {seed}, step {step}");
            }
        }
    }
    assert!(registered > 130 && tombstones > 65, "{registered} registrations, {tombstones} tombstones");
}

/// Changes bytes, or puts another JSON value or part of a URL between two delimiters.
fn mutate(rng: &mut StdRng, bytes: &[u8]) -> Vec<u8> {
    const TOKENS: [&str; 16] = [
        "null",
        "-1",
        "0",
        "2147483647",
        "1e99",
        "[]",
        "{}",
        "[null]",
        "true",
        "\"\"",
        "\":.\"",
        "\":.é\"",
        "%",
        "%é",
        ":.",
        ":*:",
    ];
    let start = rng.random_range(0..=bytes.len());
    let find = |from: usize, delimiters: &[u8]| (from..bytes.len()).find(|&at| delimiters.contains(&bytes[at]));
    match (rng.random_range(0..6), find(start, b":/=")) {
        (0, _) => bytes[..start].to_vec(),
        (1, _) | (_, None) => [&bytes[..start], &[rng.random()], &bytes[start..]].concat(),
        (_, Some(before)) => {
            let end = find(before + 1, b",}/?").unwrap_or(bytes.len());
            [&bytes[..=before], pick(rng, &TOKENS).as_bytes(), &bytes[end..]].concat()
        }
    }
}

#[test]
fn mutated_records_and_requests_do_not_panic() {
    let rich = r#"{"schema":$OUTER,@R:a:1,"metadata":{"tags":{"t":["x"]},"properties":{"k":"v"}},"ruleSet":
        {"domainRules":[{"name":"n","tags":["x"],"params":{"p":"q"}}]},"id":0,"version":0}"#
        .replace('\n', "");
    let lines = [
        "POST /subjects/a/versions {\"schema\":$A}".to_owned(),
        format!("POST /subjects/b/versions?normalize=true {rich}"),
        format!("POST /subjects/b {rich}"),
        format!("POST /compatibility/subjects/b/versions/1?verbose=true {rich}"),
        r#"PUT /contexts/./config/b {"compatibility":"FULL","defaultMetadata":{"properties":{"a":"b"}}}"#.into(),
        r#"PUT /config/other {"alias":"a"}"#.into(),
        r#"PUT /mode/:.c: {"mode":"IMPORT"}"#.into(),
        r#"POST /subjects/:.c:a/versions {"schema":$A,"id":7,"version":2}"#.into(),
        "GET /schemas?subjectPrefix=a&limit=5&offset=0".into(),
        "GET /schemas/ids/1/versions?subject=a".into(),
        "DELETE /subjects/:.c:a".into(),
    ];
    let original = Rig::after(&lines.join("\n"));
    let mut served = 0;
    for seed in 0..150 {
        let rng = &mut StdRng::seed_from_u64(seed);
        let mut rig = original.clone();
        for _ in 0..3 {
            let (_, Record { key, value }) = original.log.choose(rng).unwrap();
            let key = if rng.random_bool(0.3) { mutate(rng, key) } else { key.clone() };
            let value = value.as_ref().filter(|_| rng.random_bool(0.9)).map(|value| mutate(rng, value));
            rig.append(rig.registry.next_offset(), Record { key, value });
        }
        for line in &lines {
            let mut words = line.splitn(3, ' ');
            let (method, mut url) = (words.next().unwrap(), words.next().unwrap().to_owned());
            let mut body = expand(words.next().unwrap_or("")).into_bytes();
            match rng.random_range(0..3) {
                0 => url = String::from_utf8_lossy(&mutate(rng, url.as_bytes())).into(),
                1 => body = mutate(rng, &body),
                _ => {}
            }
            let (path, query) = url.split_once('?').unwrap_or((&url, ""));
            let response = Request::parse(method, path, query, &body, "").map_or_else(|it| it, |it| rig.serve(it));
            assert!(serde_json::from_str::<Value>(&response.body).is_ok(), "seed {seed}: {response:?}");
            served += usize::from(response.status == 200);
        }
    }
    assert!(served > 500, "{served}");
}
