use raftsman_schemas::Dialect;
use raftsman_schemas::json::JsonSchema;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Map, Value};

use super::generate::{self, pick};
use super::{expand, rules};

fn document(keywords: &Map<String, Value>) -> Value {
    let mut document = Value::Object(keywords.clone());
    document["$schema"] = "https://json-schema.org/draft/2020-12/schema".into();
    document
}

fn parse(document: &Value) -> JsonSchema {
    JsonSchema::parse(&document.to_string(), &[]).unwrap_or_else(|error| panic!("{document}: {error}"))
}

#[test]
#[ignore = "slow"]
fn a_compatible_reader_accepts_what_the_writer_allows() {
    let rng = &mut StdRng::seed_from_u64(1);
    let values: Vec<_> = (0..2000).map(|_| generate::value(rng, 2).to_string()).collect();
    let (mut checked, mut rejected) = (0, 0);
    for _ in 0..300 {
        let old = generate::schema(rng, 2, false);
        let mut new = old.clone();
        generate::evolve(rng, &mut new);
        let documents = [document(&old), document(&new)];
        let schemas = [parse(&documents[0]), parse(&documents[1])];
        assert_eq!(rules(&schemas[0], &parse(&documents[0])), "", "{}", documents[0]);
        for (reader, writer) in [(0, 1), (1, 0)] {
            if !schemas[reader].problems_reading(&schemas[writer]).is_empty() {
                rejected += 1;
                continue;
            }
            let sample = values.iter().skip(rng.random_range(0..1940)).take(60);
            for value in sample.filter(|value| schemas[writer].validate(value.as_bytes()).is_ok()) {
                let result = schemas[reader].validate(value.as_bytes());
                assert_eq!(result, Ok(()), "{value} of {} under {}", documents[writer], documents[reader]);
                checked += 1;
            }
        }
    }
    assert!(checked > 5000 && rejected > 100, "{checked} values were checked, {rejected} pairs refused");
}

fn corruption(rng: &mut StdRng, text: &str) -> String {
    let pieces = [
        "",
        "0",
        "-",
        "1e308",
        "e-99999999999",
        "ä",
        "#",
        "/",
        "..",
        "%",
        "~",
        ":",
        "\\\\",
        "(",
        "[",
        "{9",
        "?",
        "^",
        "*",
    ];
    let mut characters: Vec<String> = text.chars().map(String::from).collect();
    for _ in 0..rng.random_range(1..3) {
        let at = rng.random_range(0..characters.len());
        let kept = if rng.random() { characters[at].as_str() } else { "" };
        characters[at] = format!("{kept}{}", pick(rng, &pieces));
    }
    characters.concat()
}

#[test]
fn corrupt_schemas_and_payloads_cause_no_panic() {
    let rng = &mut StdRng::seed_from_u64(3);
    let texts = [
        "{'$id':'a://b/c/d','items':{'$ref':'../c/./e#/x/%61~0'},'$defs':{'e':{'$id':'e','x':{'a~':{'$ref':'d'}}}}}",
        r"{'pattern':'^(?<n>a|[^b-d\\w\\u00e4-]){1,2}\\x41\\b.$'}",
        "{V4,'items':[{'multipleOf':0.25,'maximum':100},{'enum':[1.5,-20]},{'minLength':10}]}",
    ];
    let mut parsed = 0;
    for round in 0..400 {
        let text = match texts.get(round % 4) {
            Some(text) => expand(text),
            None => document(&generate::schema(rng, 2, true)).to_string(),
        };
        let Ok(corrupt) = JsonSchema::parse(&corruption(rng, &text), &[]) else { continue };
        parsed += 1;
        let whole = JsonSchema::parse(&text, &[]).unwrap();
        assert!(corrupt.problems_reading(&whole).len() <= 20 && whole.problems_reading(&corrupt).len() <= 20);
        assert_eq!(rules(&corrupt, &JsonSchema::parse(&corrupt.normalized_text(), &[]).unwrap()), "");
        for payload in ["[10.75,-20,\"aA\"]", "\"aaAä\"", "{\"a\":[1],\"b\":{}}"] {
            let payload = corruption(rng, payload);
            let decoded = corrupt.decode(payload.as_bytes());
            assert!(corrupt.encode(&payload).is_err() || decoded.is_ok());
        }
    }
    assert!(parsed > 50, "{parsed}");
}
