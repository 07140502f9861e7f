//! Compares result lines. JSON may gain fields, and a placeholder such as `"<number>"` matches any value of its type.

use serde_json::Value;

const ANY: &str = "<any>";

fn json_of(line: &str) -> Option<Value> {
    serde_json::from_str(line.strip_prefix("json ")?).ok()
}

fn placeholder(value: &Value) -> &'static str {
    match value {
        Value::Null => ANY,
        Value::Bool(_) => "<boolean>",
        Value::Number(_) => "<number>",
        Value::String(_) => "<string>",
        Value::Array(_) => "<array>",
        Value::Object(_) => "<object>",
    }
}

/// The expectation that both lines satisfy.
pub fn generalize(first: &str, second: &str, ignores_values: bool) -> String {
    if let (Some(first), Some(second)) = (json_of(first), json_of(second)) {
        return format!("json {}", common_part(&first, &second, ignores_values));
    }
    assert_eq!(first, second, "the step is not repeatable");
    first.to_owned()
}

fn common_part(first: &Value, second: &Value, ignores_values: bool) -> Value {
    let common = |first, second| common_part(first, second, ignores_values);
    match (first, second) {
        (Value::Object(first), Value::Object(second)) => {
            first.iter().filter_map(|(name, value)| Some((name, common(value, second.get(name)?)))).collect()
        }
        (Value::Array(first), Value::Array(second))
            if first.len() == second.len() && (!ignores_values || first.iter().any(Value::is_object)) =>
        {
            first.iter().zip(second).map(|(first, second)| common(first, second)).collect()
        }
        _ if first == second && !ignores_values => first.clone(),
        _ if placeholder(first) == placeholder(second) => placeholder(first).into(),
        _ => ANY.into(),
    }
}

pub fn satisfies(found: &str, expected: &str) -> bool {
    json_of(found).zip(json_of(expected)).map_or(found == expected, |(found, expected)| includes(&found, &expected))
}

fn includes(found: &Value, expected: &Value) -> bool {
    match (found, expected) {
        (Value::Object(found), Value::Object(expected)) => {
            expected.iter().all(|(name, expected)| found.get(name).is_some_and(|found| includes(found, expected)))
        }
        (Value::Array(found), Value::Array(expected)) => {
            found.len() == expected.len()
                && found.iter().zip(expected).all(|(found, expected)| includes(found, expected))
        }
        _ => found == expected || expected == ANY || expected == placeholder(found),
    }
}

#[test]
fn only_new_fields_and_varying_values_may_differ() {
    let expected = generalize(r#"json {"a":[1],"at":5}"#, r#"json {"a":[1],"at":6}"#, false);
    assert!(satisfies(r#"json {"new":0,"at":7,"a":[1]}"#, &expected));
    for changed in [r#"{"a":[2],"at":7}"#, r#"{"a":[1,1],"at":7}"#, r#"{"a":[1],"at":"7"}"#, r#"{"a":[1]}"#, "{"] {
        assert!(!satisfies(&format!("json {changed}"), &expected), "{changed}");
    }
    assert!(!satisfies("exit 1", "exit 0"));
}
