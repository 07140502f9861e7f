use raftsman_schemas::Dialect;
use raftsman_schemas::avro::AvroSchema;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::Value;

use super::generate::Generator;
use super::parse_with;

struct Case {
    seed: u64,
    text: String,
    schema: AvroSchema,
    value: Value,
}

fn cases(seeds: u64) -> Vec<Case> {
    let case = |seed| {
        let mut generator = Generator::new(seed, 0.0);
        let tree = generator.schema(seed);
        let text = generator.text(&tree);
        let schema = parse_with(&text, &[]).ok()?;
        Some(Case { seed, text, schema, value: generator.sample(&tree, &mut SmallRng::seed_from_u64(seed), 6, true) })
    };
    let cases: Vec<_> = (0..seeds).filter_map(case).collect();
    assert!(cases.len() as u64 > seeds * 3 / 4, "only {} of {seeds} schemas are valid", cases.len());
    cases
}

#[test]
fn values_and_texts_survive_a_round_trip() {
    for Case { seed, schema, value, .. } in cases(150) {
        let payload = schema.encode(&value.to_string()).unwrap();
        assert_eq!(serde_json::from_str::<Value>(&schema.decode(&payload).unwrap()).unwrap(), value, "seed {seed}");
        if let Some((_, shorter)) = payload.split_last().filter(|_| !schema.canonical_text().contains("bytes")) {
            assert!(schema.validate(shorter).is_err(), "seed {seed}");
        }
        let canonical = parse_with(&schema.canonical_text(), &[]).unwrap();
        assert_eq!(canonical.canonical_text(), schema.canonical_text(), "seed {seed}");
        let normalized = parse_with(&schema.normalized_text(), &[]).unwrap();
        assert_eq!(normalized.normalized_text(), canonical.normalized_text(), "seed {seed}");
        assert_eq!(normalized.problems_reading(&schema), [], "seed {seed}");
    }
}

fn corrupt(bytes: &[u8], rng: &mut SmallRng) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    let start = rng.random_range(0..=bytes.len());
    let end = (start + rng.random_range(0..4)).min(bytes.len());
    let pieces: [&[u8]; 12] = [b"", b"\"", b".", b"[", b"-", b"9", b"/*", b"//", b"\\", b"\0", &[0xff; 9], b"\xc3\xa9"];
    let piece = if rng.random() { pieces.choose(rng).unwrap().to_vec() } else { vec![rng.random()] };
    bytes.splice(start..end, piece);
    bytes
}

#[test]
fn corrupt_schemas_payloads_and_json_are_handled_consistently() {
    let (mut valid_schemas, mut valid_payloads, mut invalid_payloads) = (0, 0, 0);
    for Case { seed, text, schema, value } in cases(60) {
        let rng = &mut SmallRng::seed_from_u64(seed);
        let json = value.to_string();
        let payload = schema.encode(&json).unwrap();
        for _ in 0..10 {
            if let Ok(other) = parse_with(&String::from_utf8_lossy(&corrupt(text.as_bytes(), rng)), &[]) {
                valid_schemas += 1;
                assert!(other.problems_reading(&schema).iter().all(|it| !it.explanation.is_empty()), "seed {seed}");
                assert_eq!(other.validate(&payload).err(), other.decode(&payload).err(), "seed {seed}");
            }
            if let Ok(encoded) = schema.encode(&String::from_utf8_lossy(&corrupt(json.as_bytes(), rng))) {
                assert!(schema.decode(&encoded).is_ok(), "seed {seed}");
            }
            let payload = corrupt(&payload, rng);
            let decoded = schema.decode(&payload);
            assert_eq!(schema.validate(&payload).err(), decoded.clone().err(), "seed {seed}");
            match decoded {
                Ok(json) => {
                    assert!(schema.encode(&json).is_ok(), "seed {seed}");
                    valid_payloads += 1;
                }
                Err(_) => invalid_payloads += 1,
            }
        }
    }
    let counts = [valid_schemas, valid_payloads, invalid_payloads];
    assert!(counts.iter().all(|&count| count > 30), "{counts:?}");
}
