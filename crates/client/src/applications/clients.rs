//! The clients of all brokers.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use raftsman_protocol::messages::describe_clients::{ClientFailure, DescribeClientsResponse, DescribedClient};
use raftsman_protocol::{ApiKey, Str};
use raftsman_types::{ErrorCode, listed, size, span};
use serde_json::{Value, json};

use super::{Finding, client_name};

/// This many idle connections to one broker, from one application on one host, suggest a leak.
const LEAK_CONNECTIONS: i32 = 20;
/// A producer is pointed out if it writes at least this rate, and this percentage of all bytes.
const HEAVY_WRITE_RATE: i64 = 1_000_000;
const HEAVY_WRITE_PERCENT: i64 = 80;
const MAX_FINDINGS_OF_A_KIND: usize = 5;

/// A client is shown if it matches all given fields.
#[derive(Debug, Clone, Copy, Default)]
pub struct ClientFilter<'a> {
    pub topic: Option<&'a str>,
    /// With or without `User:`.
    pub user: Option<&'a str>,
    pub group: Option<&'a str>,
    pub host: Option<&'a str>,
}

/// A topic's name and whether it is written, with the rate and the idle time.
type TopicUse<'a> = ((&'a str, bool), (i64, i64));

/// A host, a user and a client ID.
type Key = (Str, Option<Str>, Str);

#[derive(Debug, Default)]
pub struct ConnectedClients {
    /// Each client as each of its brokers describes it.
    by_key: BTreeMap<Key, Vec<(i32, DescribedClient)>>,
    /// Why clients may be missing.
    pub problems: Vec<String>,
}

/// A client as all its brokers see it.
struct Row<'a> {
    key: &'a Key,
    parts: &'a [(i32, DescribedClient)],
}

impl ConnectedClients {
    pub fn unknown(why: String) -> ConnectedClients {
        ConnectedClients { problems: vec![why], ..ConnectedClients::default() }
    }

    pub(crate) fn add(&mut self, broker: i32, response: DescribeClientsResponse) {
        if response.omitted_clients > 0 {
            self.problems
                .push(format!("broker {broker} has left out its {} quietest clients", response.omitted_clients));
        }
        for client in response.clients {
            let key = (client.host.clone(), client.principal.clone(), client.client_id.clone());
            self.by_key.entry(key).or_default().push((broker, client));
        }
    }

    /// Removes Raftsman's own commands and consoles, such as the one that is asking, unless they have moved records or
    /// were rejected. The limit on connections keeps a leak visible, whatever its name.
    pub(crate) fn hide_tools(&mut self) {
        self.by_key.retain(|key, parts| {
            if (Row { key, parts }).is_tool() {
                // The tools try optional requests, and tell their user of the others.
                let is_shown = |api_key, code| {
                    api_key == ApiKey::Produce.code() || code == ErrorCode::SaslAuthenticationFailed.code()
                };
                parts
                    .iter_mut()
                    .for_each(|(_, it)| it.failures.retain(|failure| is_shown(failure.api_key, failure.code)));
            }
            let is_quiet = |(_, it): &(i32, DescribedClient)| it.topics.is_empty() && it.connections < LEAK_CONNECTIONS;
            let row = Row { key, parts };
            !row.is_tool() || !parts.iter().all(is_quiet) || row.rejection().is_some()
        });
    }

    /// With a topic, the rates and the failures are reduced to those of that topic.
    pub fn filter(&mut self, filter: ClientFilter<'_>) {
        let user = filter.user.map(|user| user.strip_prefix("User:").unwrap_or(user));
        self.by_key.retain(|(host, principal, _), parts| {
            filter.host.is_none_or(|wanted| **host == *wanted)
                && user.is_none_or(|wanted| principal.as_deref() == Some(wanted))
                && filter
                    .group
                    .is_none_or(|wanted| parts.iter().flat_map(|(_, it)| &it.groups).any(|it| **it == *wanted))
        });
        let Some(topic) = filter.topic else { return };
        let mut uncertain = Vec::new();
        self.by_key.retain(|(host, _, client_id), parts| {
            for (_, it) in parts.iter_mut() {
                it.topics.retain(|used| used.name == *topic);
                it.failures.retain(|failure| failure.topic.as_deref() == Some(topic));
                let rate = |is_write| it.topics.iter().filter(|used| used.is_write == is_write).map(|it| it.rate).sum();
                (it.write_rate, it.read_rate) = (rate(true), rate(false));
            }
            let uses_topic = parts.iter().any(|(_, it)| !it.topics.is_empty() || !it.failures.is_empty());
            if !uses_topic && parts.iter().any(|(_, it)| it.has_untracked_topics) {
                uncertain.push(client_name(client_id, host));
            }
            uses_topic
        });
        if !uncertain.is_empty() {
            let names = listed(uncertain, 5);
            self.problems
                .push(format!("these clients use more topics than brokers track, perhaps also {topic}: {names}"));
        }
    }

    pub fn count(&self) -> usize {
        self.by_key.len()
    }

    /// The busiest clients first. Among idle ones, those with failures, and then those with the most connections.
    pub fn to_json(&self, limit: usize) -> Vec<Value> {
        let mut rows = Vec::from_iter(self.rows());
        rows.sort_by_cached_key(|row| {
            let rate = row.sum(|it| it.write_rate) + row.sum(|it| it.read_rate);
            (Reverse(rate), row.failures().is_empty(), Reverse(row.sum(|it| it.connections.into())))
        });
        rows.iter().take(limit).map(Row::to_json).collect()
    }

    pub fn findings(&self) -> Vec<Finding> {
        let mut rejected = Vec::from_iter(self.rows().flat_map(|row| row.rejection()));
        rejected.sort_by_key(|(age_ms, _)| *age_ms);
        let mut findings = Vec::from_iter(rejected.into_iter().take(MAX_FINDINGS_OF_A_KIND).map(|(_, it)| it));
        findings.extend(self.leaks());
        findings.extend(self.heavy_writer());
        findings
    }

    fn rows(&self) -> impl Iterator<Item = Row<'_>> {
        self.by_key.iter().map(|(key, parts)| Row { key, parts })
    }

    /// Libraries number their default client IDs, as in `producer-17`, so the IDs of one application differ only there.
    fn leaks(&self) -> Vec<Finding> {
        let mut applications = BTreeMap::<_, Vec<Row<'_>>>::new();
        for row in self.rows() {
            let (host, user, client_id) = row.key;
            let stem = client_id.trim_end_matches(|character: char| character.is_ascii_digit());
            applications.entry((host, user, stem)).or_default().push(row);
        }
        let leak = |((host, _, stem), rows): ((&Str, _, &str), Vec<Row<'_>>)| {
            let mut idle_by_broker = BTreeMap::<i32, i32>::new();
            for row in &rows {
                // A working client keeps an idle connection to its bootstrap broker.
                let active: i32 = row.each().map(|it| it.connections - it.idle_connections).sum();
                for (broker, it) in row.parts {
                    *idle_by_broker.entry(*broker).or_default() += (it.idle_connections - active).max(0);
                }
            }
            idle_by_broker.values().find(|idle| **idle >= LEAK_CONNECTIONS)?;
            let idle: i64 = rows.iter().map(|row| row.sum(|it| it.idle_connections.into())).sum();
            let all: i64 = rows.iter().map(|row| row.sum(|it| it.connections.into())).sum();
            let client_id = if let [only] = &rows[..] { only.key.2.to_string() } else { format!("{stem}*") };
            let text = format!("{} holds {all} connections, of which {idle} are idle.", client_name(&client_id, host));
            let advice = "If that number grows, the application creates clients without closing them. \
                          Reuse one client. max.connections.per.ip protects the brokers meanwhile.";
            let finding =
                Finding { kind: "idle-connections", client_id, host: host.to_string(), text, advice: advice.into() };
            Some((Reverse(idle), finding))
        };
        let mut leaks = Vec::from_iter(applications.into_iter().filter_map(leak));
        leaks.sort_by_key(|(idle, _)| *idle);
        leaks.into_iter().take(MAX_FINDINGS_OF_A_KIND).map(|(_, finding)| finding).collect()
    }

    fn heavy_writer(&self) -> Option<Finding> {
        let total: i64 = self.rows().map(|row| row.sum(|it| it.write_rate)).sum();
        let (rate, row) = self.rows().map(|row| (row.sum(|it| it.write_rate), row)).max_by_key(|(rate, _)| *rate)?;
        let percent = Some(rate).filter(|rate| *rate >= HEAVY_WRITE_RATE)? * 100 / total;
        let busiest = row.topics().into_iter().find(|((_, is_write), _)| *is_write);
        let target = busiest.map(|((topic, _), _)| format!(", mostly to {topic}")).unwrap_or_default();
        let text = format!("writes {}/s{target}. That is {percent} % of all writes in this list.", size(rate as u64));
        let advice = "If that is not intended, stop it, or limit it with the quota producer_byte_rate.";
        (percent >= HEAVY_WRITE_PERCENT).then(|| row.finding("heavy-writer", &text, advice))
    }
}

impl Row<'_> {
    fn each(&self) -> impl Iterator<Item = &DescribedClient> {
        self.parts.iter().map(|(_, it)| it)
    }

    fn is_tool(&self) -> bool {
        ["raftsman-admin", "raftsman-console", "raftsman-health", "raftsman-produce", "raftsman-cluster"]
            .contains(&self.key.2.as_str())
    }

    fn sum(&self, number: fn(&DescribedClient) -> i64) -> i64 {
        self.each().map(number).sum()
    }

    /// The lowest value that is not -1.
    fn lowest(&self, number: fn(&DescribedClient) -> i16) -> Option<i16> {
        self.each().map(number).filter(|number| *number >= 0).min()
    }

    /// The busiest comes first.
    fn topics(&self) -> Vec<TopicUse<'_>> {
        let mut topics = BTreeMap::new();
        for used in self.each().flat_map(|it| &it.topics) {
            let (rate, idle_ms) = topics.entry((used.name.as_str(), used.is_write)).or_insert((0, i64::MAX));
            (*rate, *idle_ms) = (*rate + used.rate, used.idle_ms.min(*idle_ms));
        }
        let mut topics = Vec::from_iter(topics);
        topics.sort_by_key(|(_, (rate, _))| Reverse(*rate));
        topics
    }

    /// The latest comes first.
    fn failures(&self) -> Vec<ClientFailure> {
        let mut all = Vec::from_iter(self.each().flat_map(|it| &it.failures));
        all.sort_by_key(|failure| failure.age_ms);
        let mut merged = Vec::<ClientFailure>::new();
        for new in all {
            match merged.iter_mut().find(|it| (it.api_key, it.code, &it.topic) == (new.api_key, new.code, &new.topic)) {
                Some(known) => known.count += new.count,
                None => merged.push(new.clone()),
            }
        }
        merged
    }

    /// The latest failure that retries do not overcome, with its age. Other errors, such as a missing topic or group, are
    /// normal responses to many requests.
    fn rejection(&self) -> Option<(i64, Finding)> {
        self.failures().iter().find_map(|failure| {
            let code = ErrorCode::from_code(failure.code);
            let is_write = failure.api_key == ApiKey::Produce.code();
            let (kind, what) = match code {
                ErrorCode::SaslAuthenticationFailed => ("failed-authentication", "login"),
                _ if code.name().ends_with("AUTHORIZATION_FAILED") => ("denied-requests", "request"),
                ErrorCode::MessageTooLarge | ErrorCode::CorruptMessage => ("rejected-writes", "write"),
                _ if is_write && !code.is_retriable() => ("rejected-writes", "write"),
                _ => return None,
            };
            let count = format!("{} {what}{}", failure.count, if failure.count == 1 { "" } else { "s" });
            let target = failure.topic.as_ref().filter(|_| is_write).map(|it| format!(" to {it}")).unwrap_or_default();
            let reason = if failure.message.is_empty() { String::new() } else { format!(": {}", failure.message) };
            let text =
                format!("had {count}{target} rejected with {code}, the last {} ago{reason}", span(failure.age_ms));
            Some((failure.age_ms, self.finding(kind, &format!("{}.", text.trim_end_matches('.')), advice(code))))
        })
    }

    fn finding(&self, kind: &'static str, predicate: &str, advice: &str) -> Finding {
        let (host, _, client_id) = self.key;
        let text = format!("{} {predicate}", client_name(client_id, host));
        Finding { kind, client_id: client_id.to_string(), host: host.to_string(), text, advice: advice.to_owned() }
    }

    fn to_json(&self) -> Value {
        let (host, user, client_id) = self.key;
        let named = self.each().find(|it| !it.software_name.is_empty());
        let topics = self.topics().into_iter().map(|((topic, is_write), (rate, idle_ms))| {
            let access = if is_write { "write" } else { "read" };
            json!({ "topic": topic, "access": access, "bytes_per_second": rate, "idle_ms": idle_ms })
        });
        let errors = self.failures().into_iter().map(|it| {
            json!({
                "error": ErrorCode::from_code(it.code).name(),
                "request": ApiKey::from_code(it.api_key).map(ApiKey::name),
                "topic": it.topic.as_deref(),
                "message": Some(it.message.as_str()).filter(|text| !text.is_empty()),
                "count": it.count,
                "age_ms": it.age_ms,
            })
        });
        json!({
            "client_id": client_id.as_str(),
            "user": user.as_deref(),
            "host": host.as_str(),
            "library": named.map(|it| it.software_name.as_str()),
            "version": named.map(|it| it.software_version.as_str()),
            "brokers": Vec::from_iter(self.parts.iter().map(|(broker, _)| *broker)),
            "connections": self.sum(|it| it.connections.into()),
            "idle_connections": self.sum(|it| it.idle_connections.into()),
            "idle_ms": self.each().map(|it| it.idle_ms).min(),
            "requests_per_second": (self.each().map(|it| it.request_rate).sum::<f64>() * 10.0).round() / 10.0,
            "write_bytes_per_second": self.sum(|it| it.write_rate),
            "read_bytes_per_second": self.sum(|it| it.read_rate),
            "oldest_produce_version": self.lowest(|it| it.oldest_produce_version),
            "oldest_fetch_version": self.lowest(|it| it.oldest_fetch_version),
            "acks": self.lowest(|it| it.oldest_produce_version).map(|_| {
                self.lowest(|it| it.lowest_acks).map_or("all".to_owned(), |acks| acks.to_string())
            }),
            "groups": BTreeSet::from_iter(self.each().flat_map(|it| &it.groups).map(Str::as_str)),
            "topics": Vec::from_iter(topics),
            "errors": Vec::from_iter(errors),
        })
    }
}

fn advice(code: ErrorCode) -> &'static str {
    match code {
        ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge => {
            "Write smaller records, or raise the topic's max.message.bytes."
        }
        ErrorCode::InvalidTimestamp => "Correct the producer's timestamps, which are milliseconds, or its clock.",
        ErrorCode::SaslAuthenticationFailed => "Correct its credentials. The broker's audit log names the user.",
        ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch => {
            "Its transaction has timed out, or another producer uses its transactional.id."
        }
        _ if code.name().ends_with("AUTHORIZATION_FAILED") => "Grant the permission, or stop the client.",
        _ => "Unless the application handles this error, those records are lost.",
    }
}
