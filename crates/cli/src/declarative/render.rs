//! Writes a [`Spec`] as a file. Equal specs give equal text, whichever cluster they come from.

use std::collections::{BTreeMap, BTreeSet};

use raftsman_changes::values::MAX_EXACT_INTEGER;
use raftsman_client::QuotaEntity;
use raftsman_metadata::{Acl, Operation, PatternType, Permission, ResourceType};

use super::spec::{ENTITY_TYPES, Settings, Spec, Topic, operation_name, resource_key};
use super::yaml::quoted;

/// The lines of an entry, without its indentation.
type Entry = Vec<String>;

pub fn render(spec: &Spec) -> String {
    let sections: [(&str, Option<Vec<Entry>>); 4] = [
        ("topics", spec.topics.as_ref().map(|topics| topics.iter().map(topic).collect())),
        ("groups", spec.groups.as_ref().map(|groups| groups.iter().map(group).collect())),
        ("acls", spec.acls.as_ref().map(acls)),
        ("quotas", spec.quotas.as_ref().map(|quotas| quotas.iter().map(quota).collect())),
    ];
    let mut text = String::new();
    for (name, entries) in sections {
        let Some(entries) = entries else { continue };
        text.extend([name, if entries.is_empty() { ": []\n" } else { ":\n" }]);
        for (index, line) in entries.iter().flat_map(|entry| entry.iter().enumerate()) {
            text.extend([if index == 0 { "  - " } else { "    " }, line.as_str(), "\n"]);
        }
    }
    text
}

fn topic((name, topic): (&String, &Topic)) -> Entry {
    let mut entry = vec![format!("name: {}", quoted(name))];
    entry.extend(topic.partitions.map(|count| format!("partitions: {count}")));
    entry.extend(topic.replication_factor.map(|count| format!("replication-factor: {count}")));
    with_config(entry, &topic.config)
}

fn group((name, config): (&String, &Settings)) -> Entry {
    with_config(vec![format!("name: {}", quoted(name))], config)
}

fn quota((entity, config): (&QuotaEntity, &Settings)) -> Entry {
    let parts = ENTITY_TYPES.iter().filter_map(|kind| match entity.get(*kind)? {
        Some(name) => Some(format!("{kind}: {}", quoted(name))),
        None => Some(format!("default-{kind}: true")),
    });
    with_config(parts.collect(), config)
}

fn with_config(mut entry: Entry, config: &Settings) -> Entry {
    entry.extend((!config.is_empty()).then(|| "config:".to_owned()));
    entry.extend(config.iter().map(|(name, text)| format!("  {}: {}", quoted(name), value(text))));
    entry
}

/// Numbers and booleans have no quotes, unless a program such as Helm would rewrite them.
fn value(text: &str) -> String {
    let is_exact = |number: f64| number.abs() < MAX_EXACT_INTEGER as f64 && number.to_string() == text;
    if text == "true" || text == "false" || text.parse().is_ok_and(is_exact) { text.to_owned() } else { quoted(text) }
}

/// ACLs that differ only in their operation share an entry.
fn acls(acls: &BTreeSet<Acl>) -> Vec<Entry> {
    let mut grouped: BTreeMap<Acl, Vec<String>> = BTreeMap::new();
    for acl in acls {
        grouped
            .entry(Acl { operation: Operation::All, ..acl.clone() })
            .or_default()
            .push(operation_name(acl.operation));
    }
    let entries = grouped.iter().map(|(acl, operations)| {
        let name = if acl.resource_type == ResourceType::Cluster { "true".to_owned() } else { quoted(&acl.name) };
        let mut entry = vec![format!("principal: {}", quoted(&acl.principal))];
        entry.push(format!("{}: {name}", resource_key(acl.resource_type)));
        entry.extend((acl.pattern_type == PatternType::Prefixed).then(|| "pattern: prefixed".to_owned()));
        entry.extend((&*acl.host != "*").then(|| format!("host: {}", quoted(&acl.host))));
        entry.extend((acl.permission == Permission::Deny).then(|| "permission: deny".to_owned()));
        entry.push(format!("operations: [{}]", operations.join(", ")));
        entry
    });
    entries.collect()
}
