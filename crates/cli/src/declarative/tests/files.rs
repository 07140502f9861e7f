use raftsman_changes::values::Scope;

use super::spec;
use crate::declarative::parse::parse;
use crate::declarative::render::render;
use crate::declarative::yaml::quoted;

const EXPORTED: &str = r#"topics:
  - name: "no"
  - name: orders
    partitions: 6
    replication-factor: 3
    config:
      cleanup.policy: compact,delete
      compression.type: zstd
      flush.ms: "9223372036854775807"
      min.cleanable.dirty.ratio: "1.0"
      preallocate: false
      retention.bytes: -1
      retention.ms: 604800000
groups:
  - name: "1e3"
    config:
      errors.deadletterqueue.topic.name: ""
      share.auto.offset.reset: by_duration:PT1H
acls:
  - principal: "User:*"
    topic: "*"
    host: "10.0.0.0/8"
    permission: deny
    operations: [All]
  - principal: User:shop
    cluster: true
    operations: [Describe, DescribeConfigs]
  - principal: User:shop
    transactional-id: shop-
    pattern: prefixed
    operations: [Write]
quotas:
  - default-user: true
    client-id: "<default>"
    config:
      producer_byte_rate: 1048576
      request_percentage: 0.5
  - ip: "::1"
    config:
      connection_creation_rate: 10
"#;

fn mistakes(text: &str) -> String {
    let mistakes = parse(text).err().unwrap_or_else(|| panic!("no mistake in\n{text}"));
    Vec::from_iter(mistakes.iter().map(|mistake| format!("{}: {}", mistake.line, mistake.message))).join("\n")
}

#[test]
fn other_spellings_of_a_file_are_exported_alike() {
    let written = r#"
x-base: &base {Compression.Type: ZSTD, retention.ms: 1}
Topics:
- name: orders
  partitions: 6.0
  replicationFactor: "3"
  config:
    <<: *base
    retention.ms: 6.048e+08
    retention.bytes: -5
    cleanup.policy: [Delete, compact]
    flush.ms: 9_223_372_036_854_775_807
    min.cleanable.dirty.ratio: 1
    preallocate: no
groups:
---
---
topics: [{name: no, config: }]
groups: [{name: 1e3, config: {share.auto.offset.reset: "BY_DURATION:pt1h", errors.deadletterqueue.topic.name: ''}}]
acls:
- {principal: "User:shop", cluster: yes, operations: "describe_configs, DESCRIBE"}
- {principal: "User:shop", cluster: true, operations: Describe, host: "*", permission: Allow}
- {principal: "User:shop", transactional_id: shop-, pattern: PREFIXED, operations: [Write]}
- {principal: "User:*", topic: "*", host: 10.0.0.0/8, permission: DENY, operations: [all]}
quotas:
- {ip: "0:0:0:0:0:0:0:1", config: {connection-creation-rate: 10.0}}
- {clientId: <default>, default-user: true, config: {producer_byte_rate: 1.048576E6, request_percentage: .50}}
"#;
    for text in [EXPORTED, written, &written.replace('\n', "\r\n"), written.trim_end()] {
        assert_eq!(render(&spec(text)), EXPORTED);
    }
}

#[test]
fn a_section_without_a_list_is_not_managed() {
    assert_eq!(render(&spec("topics: []\nacls:\nquotas: ~\n")), "topics: []\n");
    let (_, lines) = parse("topics:\nacls:\nquotas:\n---\nquotas: []\n").unwrap();
    assert_eq!(Vec::from_iter(lines.blank_sections), [("acls", 2)]);
}

#[test]
fn text_that_another_parser_would_convert_is_quoted() {
    for text in
        ["no", "Y", "Off", "NULL", "~", "1e3", "0x1F", "1:30", "2026-01-01", ".inf", "*", "", "a:", "a #b", "<<"]
    {
        assert_eq!(quoted(text), format!("\"{text}\""));
    }
    assert_eq!(quoted("é\"\n\u{2028}"), r#""é\"\u000a\u2028""#);
}

#[test]
fn mistakes_have_their_line() {
    let acl = "acls:\n- principal: User:a\n  operations: [Read]\n";
    for (text, expected) in [
        ("", "1: the file declares nothing"),
        ("# topics\ntopics:\nx-a: 1\n", "1: the file declares nothing"),
        ("topics: []\nqoutas: []", "2: unknown key \"qoutas\"; did you mean quotas?"),
        ("- name: a", "1: expected the keys topics"),
        ("topics:\n  a: {}", "1: topics must be a list"),
        ("topics:\n- a", "2: an entry must be a map"),
        ("topics:\n- name: a\n  partition: 3", "3: unknown key \"partition\"; did you mean partitions?"),
        ("topics:\n- partitions: 3", "2: the entry has no name"),
        ("topics:\n- name: a\n  name: b", "3: duplicate key name"),
        ("topics:\n- name: a\n  Name: b", "3: duplicate key name"),
        ("topics:\n- name: a\n---\ntopics:\n- name: a", "5: topic a is already declared in line 2"),
        ("topics:\n- name: a b", "2: topic name \"a b\" has a character"),
        ("topics:\n- name: __consumer_offsets", "2: __consumer_offsets is an internal topic"),
        ("topics:\n- name: a\n  partitions: 0", "3: partitions must be an integer above 0"),
        ("topics:\n- name: a\n  replication-factor: 40000", "3: replication-factor is too large"),
        ("topics:\n- name: a\n  config:\n    retention.ms: 7GB", "4: retention.ms must be an integer"),
        ("topics:\n- name: a\n  config:\n    retention.ms: 1.000", "4: retention.ms must be an integer"),
        ("topics:\n- name: a\n  config:\n    cleanup.policy:", "4: cleanup.policy has no value"),
        ("topics:\n- name: a\n  config:\n    flush.ms: 1\n    FLUSH.MS: 2", "5: duplicate key flush.ms"),
        ("topics:\n- name: a\n  config:\n    retention: {ms: 1}", "4: retention must be a single value"),
        ("topics:\n- name: a\n  config: [a=b]", "3: config must be a map"),
        (&format!("topics:\n- name: a\n  config:\n    a: [{}]", "a,".repeat(20_000)), "4: a key or value has more"),
        ("topics:\n- name: a\n\tpartitions: 1", "3: invalid YAML: indent with spaces"),
        ("topics: !include other.yaml", "1: the tag !include is not supported"),
        ("topics:\n- <<: text", "2: only maps can be merged"),
        ("topics: &a [*a]", "1: an alias is within its own anchor"),
        ("groups:\n- name: \u{201c}a\u{201d}", "2: write straight quotation marks"),
        ("groups:\n- name: ''", "2: name must not be empty"),
        (acl, "2: an ACL needs exactly one of topic, group"),
        (&format!("{acl}  topic: a\n  group: a"), "2: an ACL needs exactly one of"),
        (&format!("{acl}  topic: *\n"), "write a wildcard in quotes"),
        (&format!("{acl}  cluster: false"), "4: cluster can only be true"),
        (&format!("{acl}  topic: a\n  permission: denied"), "5: permission must be allow or deny"),
        (&format!("{acl}  topic: a\n  permission:"), "5: permission has no value"),
        (&format!("{acl}  topic: a\n  host: 10.0.0.0/33"), "5: 10.0.0.0/33 is not a network"),
        ("acls:\n- {principal: a, topic: a, operations: Read}", "2: a principal begins with its type, as in User:a"),
        ("acls:\n- {principal: 'User:a', topic: a, operations: Any}", "2: unknown operation \"Any\""),
        ("acls:\n- {principal: 'User:a', topic: a, operations: []}", "2: operations must not be empty"),
        ("quotas:\n- config: {}", "2: a quota needs one of user"),
        ("quotas:\n- user: a\n  default-user: true", "3: default-user contradicts user"),
        ("quotas:\n- user: a\n  config: {producer_byte_rate: 1Mbit}", "3: producer_byte_rate must be a number above 0"),
        ("quotas:\n- ip: '::1'\n- ip: '[0::1]'", "3: quota of ip ::1 is already declared in line 2"),
    ] {
        let found = mistakes(text);
        let is_expected =
            found.starts_with(expected) || (expected.starts_with(char::is_alphabetic) && found.contains(expected));
        assert!(is_expected, "{text:?}: {found}");
    }
    assert_eq!(mistakes("topics:\n- name: a b\n- name: fine\n- nam: c\n").lines().count(), 2, "every entry is checked");
}

#[test]
fn nesting_and_aliases_are_limited() {
    assert!(mistakes(&"- ".repeat(100)).contains("levels are nested"));
    let level = |number: usize| format!("x-{number}: &a{number} [{}]\n", format!("*a{}, ", number - 1).repeat(10));
    let laughs = format!("x-0: &a0 text\n{}", String::from_iter((1..20).map(level)));
    assert!(mistakes(&laughs).contains("the aliases expand to too much text"));
}

#[test]
fn durations_and_sizes_have_the_unit_of_their_setting() {
    for (scope, name, value, expected) in [
        (Scope::Topic, "retention.ms", "7d", Some("604800000")),
        (Scope::Topic, "retention.ms", "1 Hour 30 min", Some("5400000")),
        (Scope::Topic, "retention.ms", "6M", None),
        (Scope::Topic, "retention.ms", "1M15d", None),
        (Scope::Topic, "retention.ms", "1.095 days", None),
        (Scope::Topic, "retention.bytes", "1.500MB", None),
        (Scope::Topic, "retention.bytes", "0.125GB", Some("125000000")),
        (Scope::Quota, "consumer_byte_rate", "1.500kB", None),
        (Scope::Topic, "retention.ms", "-1d", None),
        (Scope::Topic, "retention.ms", "99999999999999d", None),
        (Scope::Topic, "retention.bytes", "1GB", Some("1000000000")),
        (Scope::Topic, "retention.bytes", "1.5 Gi", Some("1610612736")),
        (Scope::Topic, "retention.bytes", "1,5GB", None),
        (Scope::Topic, "retention.bytes", "1.000", None),
        (Scope::Topic, "retention.bytes", "7d", None),
        (Scope::Topic, "flush.messages", "1k", None),
        (Scope::Group, "share.retry.backoff.ms", "10s", Some("10000")),
        (Scope::Quota, "consumer_byte_rate", "2 MiB/s", Some("2097152")),
        (Scope::Quota, "consumer_byte_rate", "0MB", None),
        (Scope::Quota, "request_percentage", "1k", None),
    ] {
        assert_eq!(scope.normalize_value(name, value).ok().as_deref(), expected, "{name}: {value}");
    }
}
