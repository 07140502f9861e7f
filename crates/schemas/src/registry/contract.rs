//! A schema's `metadata` and `ruleSet`, which Confluent calls a data contract. The registry stores
//! them, and clients run the rules.

use std::collections::BTreeSet;

use md5::{Digest, Md5};
use serde_json::Value;

use super::Object;

const MAX_CONTRACT_BYTES: usize = 256 << 10;
/// The property in which Confluent's registry repeats the number of a version.
const VERSION_PROPERTY: &str = "confluent:version";
const RULE_LISTS: [&str; 3] = ["migrationRules", "domainRules", "encodingRules"];
const RULE_TEXTS: [&str; 8] = ["name", "doc", "kind", "mode", "type", "expr", "onSuccess", "onFailure"];

/// Each part is null or an object, in one spelling: clients differ in whether they send empty
/// fields and defaults, and that must not make two schemas of one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Contract {
    pub metadata: Value,
    pub rule_set: Value,
}

/// Whether a `ruleSet` has rules that a serializer runs before it writes, such as the encryption of
/// fields.
pub fn has_rules(rule_set: &Value) -> bool {
    let lists = ["domainRules", "encodingRules"].map(|kind| rule_set[kind].as_array());
    lists.into_iter().flatten().flatten().any(|rule| rule["disabled"] != true)
}

impl Contract {
    pub fn new(metadata: Option<Value>, rule_set: Option<Value>) -> Self {
        let (mut metadata, mut rule_set) = (metadata.unwrap_or_default(), rule_set.unwrap_or_default());
        drop_empty_fields(&mut metadata);
        sort_set(metadata.get_mut("sensitive"));
        let tags = metadata.get_mut("tags").and_then(Value::as_object_mut);
        tags.into_iter().flat_map(Object::values_mut).for_each(|tags| sort_set(Some(tags)));
        drop_empty_fields(&mut rule_set);
        for list in RULE_LISTS {
            rule_set.get_mut(list).and_then(Value::as_array_mut).into_iter().flatten().for_each(respell_rule);
        }
        Self { metadata, rule_set }
    }

    pub fn is_absent(&self) -> bool {
        self.metadata.is_null() && self.rule_set.is_null()
    }

    pub fn property(&self, name: &str) -> Option<&str> {
        self.metadata["properties"][name].as_str()
    }

    pub fn reserved_fields(&self) -> BTreeSet<&str> {
        let names = self.property("confluent:reserved").unwrap_or_default().split(',');
        names.map(str::trim).filter(|name| !name.is_empty()).collect()
    }

    /// Whether a request with this contract means the version `number`, which has `stored`.
    pub fn finds(&self, stored: &Self, number: i32) -> bool {
        let numbered = |contract: &Self| {
            let metadata = serde_json::json!({"properties": {VERSION_PROPERTY: number.to_string()}});
            Self::new(Some(metadata), None).under(contract.clone())
        };
        let has_number = |contract: &Self| contract.property(VERSION_PROPERTY).is_some();
        self == stored || (has_number(self) != has_number(stored) && numbered(self) == numbered(stored))
    }

    /// Rejects what clients could not read back.
    pub fn check(&self) -> Result<(), String> {
        let Self { metadata, rule_set } = self;
        if metadata.to_string().len() + rule_set.to_string().len() > MAX_CONTRACT_BYTES {
            return Err(format!("metadata and ruleSet have more than {MAX_CONTRACT_BYTES} bytes"));
        }
        let texts = |value: &Value| is_list_of(value, Value::is_string);
        let fits = is_map_of(metadata, |_| true)
            && is_map_of(&metadata["tags"], texts)
            && is_map_of(&metadata["properties"], Value::is_string)
            && texts(&metadata["sensitive"]);
        if !fits {
            return Err("metadata must be an object in which tags maps paths to lists of strings, properties maps \
                        names to strings, and sensitive is a list of strings"
                .into());
        }
        let is_rule = |rule: &Value| {
            rule["name"].is_string()
                && RULE_TEXTS.iter().all(|&field| rule[field].is_null() || rule[field].is_string())
                && texts(&rule["tags"])
                && is_map_of(&rule["params"], Value::is_string)
        };
        if !is_map_of(rule_set, |_| true) || !RULE_LISTS.iter().all(|&list| is_list_of(&rule_set[list], is_rule)) {
            return Err("ruleSet must be an object with lists of rules, each with a name, and with strings for its \
                        fields, tags and params"
                .into());
        }
        Ok(())
    }

    /// Takes from `earlier` the parts that this one lacks.
    pub fn or(&self, earlier: &Self) -> Self {
        let pick = |own: &Value, earlier: &Value| if own.is_null() { earlier.clone() } else { own.clone() };
        Self { metadata: pick(&self.metadata, &earlier.metadata), rule_set: pick(&self.rule_set, &earlier.rule_set) }
    }

    /// Merges tags, properties and rules. Those of `top` replace those of the same name.
    pub fn under(self, top: Self) -> Self {
        Self::new(Some(merge(self.metadata, top.metadata)), Some(merge(self.rule_set, top.rule_set)))
    }

    /// Feeds the fields in the order that gives Confluent's GUID.
    pub fn hash(&self, md5: &mut Md5) {
        if !self.metadata.is_null() {
            md5.update([1]);
            ["tags", "properties", "sensitive"].into_iter().for_each(|field| hash_texts(&self.metadata[field], md5));
        }
        if !self.rule_set.is_null() {
            md5.update([1]);
        }
        for rule in RULE_LISTS.into_iter().filter_map(|list| self.rule_set[list].as_array()).flatten() {
            let (before, after) = RULE_TEXTS.split_at(5);
            for &field in before.iter().chain(&["tags", "params"]).chain(after).chain(&["disabled"]) {
                hash_texts(&rule[field], md5);
            }
        }
    }
}

fn is_list_of(value: &Value, fits: impl Fn(&Value) -> bool) -> bool {
    value.is_null() || value.as_array().is_some_and(|items| items.iter().all(fits))
}

fn is_map_of(value: &Value, fits: impl Fn(&Value) -> bool) -> bool {
    value.is_null() || value.as_object().is_some_and(|fields| fields.values().all(fits))
}

fn drop_empty_fields(value: &mut Value) {
    let Value::Object(fields) = value else { return };
    fields.retain(|_, field| match field {
        Value::Null => false,
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
        Value::Bool(_) | Value::Number(_) => true,
    });
}

fn sort_set(set: Option<&mut Value>) {
    if let Some(Value::Array(items)) = set {
        items.sort_by(|a, b| a.as_str().cmp(&b.as_str()));
        items.dedup();
    }
}

fn respell_rule(rule: &mut Value) {
    drop_empty_fields(rule);
    sort_set(rule.get_mut("tags"));
    let Value::Object(fields) = rule else { return };
    fields.entry("kind").or_insert("TRANSFORM".into());
    fields.entry("mode").or_insert("WRITEREAD".into());
    fields.entry("disabled").or_insert(false.into());
}

fn merge(base: Value, top: Value) -> Value {
    match (base, top) {
        (base, Value::Null) => base,
        (Value::Object(mut base), Value::Object(top)) => {
            for (name, field) in top {
                let below = base.remove(&name).unwrap_or_default();
                base.insert(name, merge(below, field));
            }
            Value::Object(base)
        }
        (Value::Array(mut base), Value::Array(top)) => {
            let replaced: BTreeSet<_> = top.iter().filter_map(|rule| rule["name"].as_str()).collect();
            base.retain(|rule| !rule["name"].as_str().is_some_and(|name| replaced.contains(name)));
            base.extend(top);
            Value::Array(base)
        }
        (_, top) => top,
    }
}

fn hash_texts(value: &Value, md5: &mut Md5) {
    match value {
        Value::String(text) => md5.update(text),
        Value::Bool(true) => md5.update([1]),
        Value::Array(items) => items.iter().for_each(|item| hash_texts(item, md5)),
        Value::Object(fields) => {
            for (name, field) in fields {
                md5.update(name);
                hash_texts(field, md5);
            }
        }
        Value::Null | Value::Bool(false) | Value::Number(_) => {}
    }
}
