use std::collections::{BTreeMap, BTreeSet};

use raftsman_changes::values::Scope;
use raftsman_client::{ConfigEntry, ConfigSource, ConfigSynonym};

use super::spec;
use crate::declarative::execute::batches;
use crate::declarative::lockout;
use crate::declarative::plan::plan;
use crate::declarative::risk::Flag;
use crate::declarative::state::{Config, Identity, State, TopicState};

/// A cluster with an authorizer that has what this file declares.
fn cluster(text: &str) -> State {
    let present = spec(text);
    let defaults = [("retention.ms", "1000"), ("retention.bytes", "-1"), ("cleanup.policy", "delete")];
    let defaults: BTreeMap<_, _> =
        defaults.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    let config = |overrides| Config { overrides, defaults: defaults.clone(), ..Config::default() };
    let topics = present.topics.into_iter().flatten().map(|(name, topic)| {
        let config = config(topic.config);
        (name, TopicState { partitions: 3, replication_factors: BTreeSet::from([3]), is_mirror: false, config })
    });
    State {
        topics: topics.collect(),
        groups: present.groups.into_iter().flatten().map(|(name, own)| (name, config(own))).collect(),
        acls: Some(present.acls.unwrap_or_default()),
        allows_everyone: Some(false),
        quotas: present.quotas.into_iter().flatten().map(|(entity, own)| (entity, config(own))).collect(),
        ..State::default()
    }
}

fn printed(text: &str, state: &State, prunes: bool) -> String {
    let plan = plan(&spec(text), state, prunes);
    let mut lines = Vec::from_iter(plan.changes.iter().map(ToString::to_string));
    lines.extend(plan.problems.iter().map(|problem| format!("ERROR {problem}")));
    lines.extend(plan.warnings.iter().map(|warning| format!("WARN {warning}")));
    lines.join("\n")
}

fn topic(config: &str) -> String {
    format!("topics: [{{name: t, config: {{{config}}}}}]")
}

fn flags(text: &str, state: &State) -> Vec<Option<Flag>> {
    plan(&spec(text), state, false).changes.iter().map(|change| change.risk.map(|risk| risk.flag)).collect()
}

#[test]
fn only_settings_that_can_lose_data_need_the_flag() {
    for (before, after, needs_flag) in [
        ("retention.ms: 500", "retention.ms: 499", true),
        ("retention.ms: 500", "retention.ms: 501", false),
        ("retention.ms: 500", "retention.ms: -1", false),
        ("retention.ms: -1", "retention.ms: 999999", true),
        ("", "retention.ms: 999", true),
        ("", "retention.ms: 1000", false),
        ("retention.ms: 1001", "", true),
        ("retention.ms: 1000", "", false),
        ("", "retention.bytes: 1000000000000", true),
        ("retention.bytes: 5", "", false),
        ("cleanup.policy: compact", "", true),
        ("", "cleanup.policy: compact", true),
        ("", "cleanup.policy: delete", false),
        ("remote.storage.enable: true", "remote.storage.enable: false", true),
        ("remote.storage.enable: false", "remote.storage.enable: true", false),
        ("min.insync.replicas: 2", "min.insync.replicas: 1", true),
        ("unclean.leader.election.enable: false", "unclean.leader.election.enable: true", true),
        ("errors.deadletterqueue.group.enable: true", "errors.deadletterqueue.group.enable: false", true),
        ("errors.deadletterqueue.group.enable: false", "errors.deadletterqueue.group.enable: true", false),
        ("segment.ms: 5", "segment.ms: 1", false),
        // The defaults of these settings are unknown.
        ("delete.retention.ms: 5", "", true),
        ("", "delete.retention.ms: 5", true),
        ("remote.storage.enable: true", "", true),
    ] {
        let expected = [needs_flag.then_some(Flag::DataLoss)];
        assert_eq!(flags(&topic(after), &cluster(&topic(before))), expected, "{before} -> {after}");
    }
}

#[test]
fn partitions_only_grow_and_replicas_stay() {
    let state = cluster(&topic(""));
    for (entry, expected) in [
        ("partitions: 4", "~ topic t: partitions 3 -> 4  [--allow-new-partitions: moves keys to other partitions]"),
        ("partitions: 2", "ERROR topic t: has 3 partitions, and their number can only grow"),
        ("replication-factor: 2", "ERROR topic t: has partitions with 3 replicas, and apply moves no replicas"),
    ] {
        let printed = printed(&format!("topics: [{{name: t, {entry}}}]"), &state, false);
        assert!(printed.starts_with(expected), "{printed}");
    }
    assert_eq!(printed("topics: [{name: t, partitions: 3, replication-factor: 3}]", &state, false), "");
    let printed = printed("topics: [{name: a.b}, {name: a_b}]", &state, false);
    assert!(printed.starts_with("+ topic a.b\nERROR topic a_b: collides with a.b"), "{printed}");
}

#[test]
fn a_partition_with_too_few_replicas_is_a_difference() {
    let mut state = cluster(&topic(""));
    state.topics.get_mut("t").unwrap().replication_factors.insert(1);
    let with_factor = |factor| printed(&format!("topics: [{{name: t, replication-factor: {factor}}}]"), &state, false);
    assert!(with_factor(3).starts_with("ERROR topic t: has partitions with 1, 3 replicas"), "{}", with_factor(3));
    assert_eq!(with_factor(1), "WARN topic t has partitions with 1, 3 replicas");
}

#[test]
fn a_later_start_of_a_share_group_needs_the_flag() {
    let group = |start: &str| format!("groups: [{{name: g, config: {{share.auto.offset.reset: '{start}'}}}}]");
    for (before, after, needs_flag) in [
        ("earliest", "latest", true),
        ("earliest", "by_duration:PT1H", true),
        ("by_duration:PT2H", "by_duration:PT1H", true),
        ("by_duration:PT1H", "earliest", false),
        ("latest", "by_duration:PT1H", false),
        ("latest", "earliest", false),
    ] {
        let expected = [needs_flag.then_some(Flag::DataLoss)];
        assert_eq!(flags(&group(after), &cluster(&group(before))), expected, "{before} -> {after}");
    }
}

#[test]
fn throttles_and_the_settings_that_a_link_copies_stay() {
    let mut state = cluster(&topic(
        "leader.replication.throttled.replicas: '0:1', restore.timestamp.ms: 4, segment.ms: 5, flush.ms: 6",
    ));
    assert_eq!(
        printed(&topic(""), &state, true),
        "~ topic t: flush.ms 6 -> default\n~ topic t: segment.ms 5 -> default"
    );
    state.topics.get_mut("t").unwrap().is_mirror = true;
    assert_eq!(printed(&topic(""), &state, true), "~ topic t: flush.ms 6 -> default");
}

#[test]
fn settings_of_other_brokers_are_compared_as_numbers_and_booleans() {
    let state = cluster(&topic("x.a: 1.0, x.b: true, x.c: 0.5, x.d: text, x.e: 9007199254740993"));
    let printed = printed(&topic("x.a: 1, x.b: TRUE, x.c: .50, x.d: TEXT, x.e: 9007199254740992"), &state, false);
    assert_eq!(printed, "~ topic t: x.d text -> TEXT\n~ topic t: x.e 9007199254740993 -> 9007199254740992");
}

#[test]
fn defaults_come_from_synonyms_and_sensitive_values_are_never_printed() {
    let synonym =
        |name: &str, value: &str, source| ConfigSynonym { name: name.into(), value: Some(value.into()), source };
    let own = |name: &str, value: &str, inherited: &[ConfigSynonym]| ConfigEntry {
        name: name.into(),
        value: Some(value.into()),
        source: ConfigSource::TOPIC,
        is_sensitive: false,
        synonyms: [&[synonym(name, value, ConfigSource::TOPIC)], inherited].concat(),
    };
    let entries = [
        own("retention.ms", "5000", &[synonym("log.retention.hours", "2", ConfigSource::DEFAULT)]),
        own("retention.bytes", "5000", &[]),
        own("remote.storage.enable", "false", &[]),
        ConfigEntry { value: None, is_sensitive: true, ..own("x.secret", "", &[]) },
    ];
    let mut state = cluster(&topic(""));
    state.topics.get_mut("t").unwrap().config = Config::from_entries(Scope::Topic, &entries);
    let expected = "~ topic t: remote.storage.enable false -> default (false)\n\
                    ~ topic t: retention.bytes 5000 -> default  [--allow-data-loss: can delete records]\n\
                    ~ topic t: retention.ms 5000 -> default (7200000)";
    assert_eq!(printed(&topic(""), &state, false), expected);
    let printed = printed(&topic("x.secret: hunter4"), &state, false);
    assert!(printed.contains("ERROR topic t: x.secret is sensitive") && !printed.contains("hunter4"), "{printed}");
}

#[test]
fn other_names_stay_unless_their_section_is_pruned() {
    let state = cluster(
        "topics: [{name: t, config: {segment.ms: 5}}]
groups: [{name: g, config: {share.session.timeout.ms: 50000}}]
acls: [{principal: 'User:a', topic: t, operations: [Read, Write]}, {principal: 'User:b', topic: t, operations: Read}]
quotas: [{default-user: true, config: {request_percentage: 5}}]",
    );
    let file = "topics: []\ngroups: []\nquotas: []\nacls: [{principal: 'User:a', topic: t, operations: Read}]";
    let own = "- ACL allow User:a Write on topic t  [--allow-access-loss: revokes a permission]";
    let warnings = "WARN keeping 1 quota that the file omits; see --prune\n\
                    WARN keeping 1 ACL of principals that the file omits; see --prune";
    assert_eq!(printed(file, &state, false), format!("{own}\n{warnings}"));
    let others = "~ group g: share.session.timeout.ms 50000 -> default\n\
                  ~ quota of the default user: request_percentage 5 -> default";
    let pruned = "WARN --prune removes 1 quota that the file omits";
    let other_acl = "- ACL allow User:b Read on topic t  [--allow-access-loss: revokes a permission]";
    assert_eq!(printed(file, &state, true), format!("{others}\n{own}\n{other_acl}\n{pruned}"));
    assert_eq!(printed("topics: [{name: u}]\nacls:", &state, true), "+ topic u");
}

#[test]
fn new_acls_need_the_flag_if_they_can_lock_somebody_out() {
    let acl = |rest: &str| format!("acls: [{{principal: 'User:new', operations: Read, {rest}}}]");
    let mut state = cluster(
        "acls:
- {principal: 'User:a', topic: orders, operations: Read}
- {principal: 'User:a', topic: team., pattern: prefixed, operations: Read}
- {principal: 'User:a', group: '*', operations: Read}",
    );
    for (rest, is_first) in [
        ("topic: orders", false),
        ("topic: team.é", false),
        ("topic: team.x, pattern: prefixed", false),
        ("group: any, pattern: prefixed", false),
        ("topic: other", true),
        ("topic: orders, pattern: prefixed", true),
        ("topic: team, pattern: prefixed", true),
        ("topic: '*'", true),
        ("transactional-id: orders", true),
    ] {
        for allows_everyone in [Some(false), Some(true), None] {
            state.allows_everyone = allows_everyone;
            let expected = (is_first && allows_everyone != Some(false)).then_some(Flag::AccessLoss);
            assert_eq!(flags(&acl(rest), &state), [expected], "{rest} {allows_everyone:?}");
            assert_eq!(flags(&acl(&format!("{rest}, permission: deny")), &state), [Some(Flag::NewDenies)]);
        }
    }
    state.acls = None;
    assert!(
        printed(&acl("topic: t"), &state, false)
            .contains("ERROR ACL allow User:new Read on topic t: the cluster has no")
    );
    assert_eq!(printed("acls: []", &state, true), "");
}

#[test]
fn entries_that_match_no_client_get_a_warning() {
    let state = cluster("acls: []");
    for (file, expected) in [
        ("acls: [{principal: 'user:a', topic: t, operations: Read}]", "begins with User:"),
        ("acls: [{principal: 'User: a', topic: t, operations: Read}]", "a blank"),
        ("acls: [{principal: 'User:a', topic: t, operations: Read, host: app1}]", "must be an IP address"),
        ("acls: [{principal: 'User:a', topic: 'team.*', operations: Read}]", "make the ACL prefixed"),
        ("acls: [{principal: 'User:a', topic: 'a,b', operations: Read}]", "no topic can have this name"),
        ("acls: [{principal: 'User:a', group: g, operations: Write}]", "no such operation"),
        ("quotas: [{user: <default>, config: {request_percentage: 5}}]", "write default-user: true"),
    ] {
        let printed = printed(file, &state, false);
        assert!(printed.split_once("\nWARN ").is_some_and(|(_, warning)| warning.contains(expected)), "{printed}");
    }
}

#[test]
fn new_topics_are_batched_by_number_and_by_partitions() {
    let sizes = |count: usize, partitions: usize| {
        let entries = (0..count).map(|number| format!("- {{name: t{number}, partitions: {partitions}}}\n"));
        let plan = plan(&spec(&format!("topics:\n{}", String::from_iter(entries))), &State::default(), false);
        Vec::from_iter(batches(&plan.changes, &State::default()).iter().map(|batch| batch.change_count()))
    };
    assert_eq!(sizes(250, 1), [100, 100, 50]);
    assert_eq!(sizes(5, 1000), [2, 2, 1]);
    assert_eq!(sizes(2, 9000), [1, 1]);
}

#[test]
fn changes_that_release_or_reorder_jobs_need_the_flag() {
    let backoff =
        |first: &str, max: &str| format!("share.retry.backoff.ms: {first}, share.retry.backoff.max.ms: {max}");
    let delayed = |kind: &str| format!("delivery.delay.ms: 0, message.timestamp.type: {kind}");
    for (section, before, after, needs_flag) in [
        ("topics", "delivery.delay.ms: 0", "", true),
        ("topics", "delivery.delay.ms: 0", "delivery.delay.ms: -1", true),
        ("topics", "delivery.delay.ms: 1h", "delivery.delay.ms: 1s", true),
        ("topics", "delivery.delay.ms: 1s", "delivery.delay.ms: 1h", false),
        ("topics", "delivery.delay.ms: -1", "", false),
        ("topics", "", "delivery.delay.ms: 0", false),
        ("topics", &delayed("CreateTime"), &delayed("LogAppendTime"), true),
        ("topics", "message.timestamp.type: CreateTime", "message.timestamp.type: LogAppendTime", false),
        ("groups", "share.delivery.order: key", "", true),
        ("groups", "share.delivery.order: none", "", false),
        ("groups", "share.isolation.level: read_committed", "", true),
        ("groups", "share.retry.backoff.ms: 5s", "", true),
        ("groups", "share.retry.backoff.max.ms: 1h", "", false),
        ("groups", &backoff("5s", "1h"), "share.retry.backoff.ms: 5s", true),
        ("groups", &backoff("2h", "1h"), "share.retry.backoff.ms: 2h", false),
        ("groups", "share.retry.backoff.ms: 1h", &backoff("1h", "6m"), true),
        ("groups", "share.retry.backoff.ms: 5s", &backoff("5s", "6m"), false),
        ("groups", "share.retry.backoff.ms: 5s", &backoff("5s", "1m"), true),
        ("groups", "share.retry.backoff.ms: 0", &backoff("0", "1m"), false),
        ("groups", "share.delivery.order: key", "share.delivery.order: key, share.record.lock.duration.ms: 15s", false),
        ("groups", "share.delivery.order: key", "share.delivery.order: key, share.retry.backoff.ms: 5s", false),
        ("groups", "share.record.lock.duration.ms: 5m", "share.record.lock.duration.ms: 1m", true),
        ("groups", "", "share.record.lock.duration.ms: 15s", false),
    ] {
        let file = |config| format!("{section}: [{{name: q, config: {{{config}}}}}]");
        let expected = [needs_flag.then_some(Flag::DataLoss)];
        assert_eq!(flags(&file(after), &cluster(&file(before))), expected, "{before} -> {after}");
    }
}

#[test]
fn a_deny_for_everyone_belongs_to_the_file_that_declares_its_resource() {
    let deny = |topic| format!("acls: [{{principal: 'User:*', topic: {topic}, permission: deny, operations: Read}}]");
    let state = cluster(&deny("a"));
    let reader = format!("{}\n---\nacls: [{{principal: 'User:b', topic: a, operations: Read}}]", deny("b"));
    let owner = format!("topics: [{{name: a}}]\n{}", deny("b"));
    for (file, is_own) in [(deny("b"), false), (deny("a, pattern: prefixed"), false), (reader, false), (owner, true)] {
        for keeps in [false, true] {
            let mut plan = plan(&spec(&file), &state, false);
            plan.review_shared_denies(&spec(&file), keeps);
            let removes = plan.changes.iter().any(|change| change.to_string().starts_with("- ACL deny"));
            assert_eq!((removes, plan.warnings.is_empty()), (is_own || !keeps, is_own), "{file} {keeps}");
        }
    }
    assert!(printed(&deny("pii-*"), &cluster(&deny("pii-*")), false).contains("has no effect"));
    assert_eq!(plan(&spec(&deny("pii-*")), &cluster(&deny("a")), false).problems.len(), 1);
}

#[test]
fn a_possible_lockout_warns_and_a_certain_one_needs_a_flag() {
    // An ACL is written as `USER OPERATION`, with further keys after a comma.
    let file = |acls: &str| {
        let entries = acls.split("; ").filter_map(|acl| acl.split_once(' '));
        let entries =
            entries.map(|(user, rest)| format!("{{principal: 'User:{user}', cluster: true, operations: {rest}}}"));
        format!("acls: [{}]", Vec::from_iter(entries).join(", "))
    };
    let (me, restricted) = (Some("User:me"), Some(false));
    let (silent, warned, locked) = ((false, None), (true, None), (true, Some(Flag::Lockout)));
    for (before, after, principal, is_exempt, expected) in [
        ("me All; you All", "you All", me, restricted, locked),
        ("me All; you All", "you All", me, Some(true), silent),
        ("me All; you All", "you All", me, None, warned),
        ("me All; you All", "you All", None, restricted, warned),
        ("me All; you All", "me Alter", me, restricted, silent),
        ("me All", "you All", None, restricted, locked),
        ("me All", "* Alter", me, restricted, silent),
        ("me All", "me Describe", me, restricted, (true, Some(Flag::AccessLoss))),
        ("me All", "me All; * All, permission: deny", me, restricted, locked),
        ("me All, host: 10.0.0.1", "me All, host: 10.0.0.0/8", me, restricted, warned),
        ("", "you Describe", me, restricted, locked),
        ("me All", "", me, restricted, silent),
    ] {
        let state = cluster(&file(before));
        let mut plan = plan(&spec(&file(after)), &state, true);
        let caller = Identity {
            principal: principal.map(str::to_owned),
            may_have_groups: false,
            is_exempt,
            allows_everyone: Some(true),
        };
        lockout::check(&mut plan, &state, &caller);
        assert_eq!((!plan.warnings.is_empty(), plan.lockout), expected, "{before} -> {after} as {caller:?}");
    }
}

#[test]
fn a_caller_with_a_token_may_keep_or_lose_access_through_a_group() {
    let [own, allow, deny] = ["'User:me'", "'Group:ops'", "'Group:ops', permission: deny"]
        .map(|rest| format!("{{cluster: true, operations: All, principal: {rest}}}"));
    for (after, may_have_groups, expected) in [
        (allow.clone(), false, (true, Some(Flag::Lockout))),
        (allow, true, (true, None)),
        (format!("{own}, {deny}"), false, (false, None)),
        (format!("{own}, {deny}"), true, (true, None)),
    ] {
        let state = cluster(&format!("acls: [{own}]"));
        let mut plan = plan(&spec(&format!("acls: [{after}]")), &state, true);
        let caller = Identity {
            principal: Some("User:me".to_owned()),
            may_have_groups,
            is_exempt: Some(false),
            allows_everyone: Some(false),
        };
        lockout::check(&mut plan, &state, &caller);
        assert_eq!((!plan.warnings.is_empty(), plan.lockout), expected, "{after} as {caller:?}");
    }
}
