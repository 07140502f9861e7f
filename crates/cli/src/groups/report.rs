//! `raftsman groups list` and `raftsman groups describe`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant, SystemTime};

use clap::Args;
use futures::StreamExt;
use raftsman_changes::topics::LogRanges;
use raftsman_cli_support::dialog::{Format, printable};
use raftsman_cli_support::failure::Failure;
use raftsman_cli_support::output::complain;
use raftsman_cli_support::visibility::check_all_groups_visible;
use raftsman_client::any_group::{self, Group, Kind};
use raftsman_client::group_lag::{
    ConsumerLag, GroupLags, LagBounds, MAX_COMMIT_INTERVAL_MS, Stall, StallCause, Stalls,
};
use raftsman_client::{Client, GroupListing, GroupMember, WaitingRecords};
use raftsman_protocol::readers::Reading;
use raftsman_settings::topic;
use raftsman_types::{ErrorCode, TopicPartition, WallTime, listed, span};
use serde_json::{Value, json};

use super::history::Causes;

const MAX_CONCURRENT_SCANS: usize = 16;
/// The total timeout for all scans of one command.
const SCAN_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, Args)]
pub struct StallCheck {
    /// If records are waiting, watch for 45 s and name the partitions that make no progress. Exits with 1 if there
    /// are any, unless their group has no members and commits nothing.
    #[arg(long)]
    pub check_stalls: bool,
    /// Also exit with 1 if records wait for a group without members or committed offsets, or an offset is out of range.
    #[arg(long, requires = "check_stalls")]
    fail_on_warnings: bool,
}

/// Groups with their lag.
struct Survey {
    groups: Vec<Group>,
    lags: GroupLags,
    stalls: Stalls,
    check: StallCheck,
    /// The partitions whose lag comes from offsets alone, and why.
    unscanned: BTreeMap<TopicPartition, String>,
    completeness: Result<(), Failure>,
}

impl Survey {
    async fn take(client: &Client, groups: Vec<Group>, check: StallCheck) -> Result<Survey, Failure> {
        let partitions = BTreeSet::from_iter(groups.iter().flat_map(Group::partitions));
        let ranges = LogRanges::ask(client, partitions.into_iter().cloned().collect()).await?;
        let completeness = ranges.check_complete().map_err(Failure::from);
        let mut lags = GroupLags { starts: ranges.starts, ends: ranges.ends, ..GroupLags::default() };
        for (at, committed) in groups.iter().flat_map(|group| &group.committed) {
            if let Some((start, end)) = lags.starts.get(at).zip(lags.ends.get(at)) {
                let lag = ConsumerLag::of_offsets(committed.offset, *start..*end);
                lags.unread.insert((at.clone(), committed.offset), lag);
            }
        }
        let unscanned = scan(client, &mut lags).await;
        let is_behind = |group: &Group, at: &TopicPartition| lags.lag(group, at).max.is_some_and(|max| max > 0);
        let mut behind = BTreeSet::new();
        for group in &groups {
            behind.extend(group.partitions().into_iter().filter(|at| is_behind(group, at)).cloned());
        }
        lags.open_transactions = client.open_transaction_offsets(Vec::from_iter(behind), &lags.ends).await;
        for (at, stable) in &lags.open_transactions {
            let end = lags.ends.get(at).unwrap_or(stable);
            lags.unread.entry((at.clone(), *stable)).or_insert(ConsumerLag::of_offsets(*stable, *stable..*end));
        }
        if check.check_stalls {
            match client.describe_readers(&groups).await {
                Ok(readers) => lags.readers = readers,
                Err(error) => complain!("WARN cannot tell where the consumers without a commit have started: {error}"),
            }
        }
        Ok(Survey { groups, lags, stalls: Stalls::default(), check, unscanned, completeness })
    }

    /// Repeats the survey after the longest commit interval, unless no group has a backlog. In a partition without a
    /// committed offset, only the records that arrive during that interval are certain to be unread. If there are such
    /// records, the survey is repeated after a second interval.
    async fn find_stalls(mut self, client: &Client) -> Result<Survey, Failure> {
        let topics = BTreeSet::from_iter(self.lags.ends.keys().map(|at| &*at.topic));
        let delays = client.topic_config(&Vec::from_iter(topics), topic::DELIVERY_DELAY_MS.name()).await?;
        let delays = delays.iter().filter_map(|(topic, ms)| Some((topic.as_str().into(), ms.parse::<i64>().ok()?)));
        self.lags.delays_ms = delays.filter(|(_, ms)| *ms > 0).collect();
        let mut stalls = Stalls::default();
        stalls.observe(0, &self.groups, &self.lags);
        if stalls.groups_with_backlog().is_empty() {
            return Ok(self);
        }
        self = self.repeat(client).await?;
        stalls.observe(MAX_COMMIT_INTERVAL_MS, &self.groups, &self.lags);
        if stalls.has_new_uncommitted_records() {
            self = self.repeat(client).await?;
            stalls.observe(2 * MAX_COMMIT_INTERVAL_MS, &self.groups, &self.lags);
        }
        Ok(Survey { stalls, ..self })
    }

    async fn repeat(self, client: &Client) -> Result<Survey, Failure> {
        complain!("Watching for progress for {}.", span(MAX_COMMIT_INTERVAL_MS));
        tokio::time::sleep(Duration::from_millis(MAX_COMMIT_INTERVAL_MS.unsigned_abs())).await;
        let mut groups = Vec::new();
        for group in &self.groups {
            groups.push(any_group::ask(client.clone(), group.described.group_id.clone(), group.kind).await?);
        }
        let mut later = Survey::take(client, groups, self.check).await?;
        later.lags.delays_ms = self.lags.delays_ms;
        Ok(later)
    }

    async fn with_check(client: &Client, groups: Vec<Group>, check: StallCheck) -> Result<Survey, Failure> {
        let survey = Survey::take(client, groups, check).await?;
        if check.check_stalls { survey.find_stalls(client).await } else { Ok(survey) }
    }

    /// What is wrong in the group's partitions.
    fn problems(&self, group: &Group) -> Vec<(TopicPartition, String)> {
        let out_of_range = |at: &TopicPartition| Some((at.clone(), self.lags.range_problem(group, at)?));
        let mut problems = Vec::from_iter(group.committed.keys().filter_map(out_of_range));
        let stalls = self.stalls.of(&group.described.group_id);
        problems.extend(stalls.iter().map(|stall| (stall.at.clone(), describe_stall(stall))));
        let why = match group.described.members.is_empty() {
            true => Some("no offset is committed, and the group has no members"),
            false => {
                group.has_never_committed().then_some("the group has committed nothing, so its progress is unknown (a client.id of its own would reveal more)")
            }
        };
        if let Some(why) = why.filter(|_| self.check.check_stalls) {
            for (at, records) in self.lags.uncommitted_records(group) {
                let is_reading = self.lags.reading(group, &at.topic) == Reading::Sustained;
                if !group.may_ignore(at) && !is_reading && stalls.iter().all(|stall| stall.at != *at) {
                    problems.push((at.clone(), format!("{why}; the lag is up to {records}")));
                }
            }
        }
        problems
    }

    /// Adds the member `problems`, if there are any.
    fn with_problems(&self, group: &Group, mut object: Value) -> Value {
        let describe = |(at, problem): (TopicPartition, String)| json!({ "topic": &*at.topic, "partition": at.partition, "problem": problem });
        let problems = Vec::from_iter(self.problems(group).into_iter().map(describe));
        if !problems.is_empty() {
            object["problems"] = problems.into();
        }
        object
    }

    /// Prints the problems, and fails if a partition is stalled.
    fn conclude(&self) -> Result<(), Failure> {
        for group in &self.groups {
            for (at, problem) in self.problems(group) {
                complain!("WARN group {} in {at}: {problem}", printable(&group.described.group_id));
            }
            self.explain_unknown_lag(group);
            let capped = Vec::from_iter(group.committed.keys().filter(|at| self.lags.is_upper_bound(group, at)));
            if !capped.is_empty() {
                let (name, capped) = (printable(&group.described.group_id), listed(capped, 5));
                complain!(
                    "WARN the lag of group {name} in {capped} is an upper bound: all the unread batches that were \
                     examined are aborted or transaction markers"
                );
            }
        }
        if let Some(why) = self.unscanned.values().next() {
            complain!("WARN the lag in {} may include transaction markers: {why}", listed(self.unscanned.keys(), 5));
        }
        let mut stalled = self.stalls.groups_with_backlog();
        stalled.retain(|name| self.stalls.of(name).iter().any(|stall| stall.cause != StallCause::NoMembers));
        if !stalled.is_empty() {
            return Err(Failure::Message(format!("stalled groups: {}", printable(&listed(stalled, 10)))));
        }
        let warned = self.groups.iter().filter(|group| self.check.fail_on_warnings && !self.problems(group).is_empty());
        match Vec::from_iter(warned.map(|group| &group.described.group_id)) {
            names if names.is_empty() => Ok(()),
            names => Err(Failure::Message(format!("groups with warnings: {}", printable(&listed(names, 10))))),
        }
    }

    fn explain_unknown_lag(&self, group: &Group) {
        let name = printable(&group.described.group_id);
        let uncommitted = self.lags.uncommitted_records(group);
        if !uncommitted.is_empty() {
            let records: i64 = uncommitted.iter().map(|(_, records)| records).sum();
            let partitions = listed(uncommitted.iter().map(|(at, _)| at), 5);
            let remedy = match group.described.members.is_empty() {
                true => " If the group no longer reads a topic, remove it with `raftsman groups delete-offsets`.",
                false => "",
            };
            complain!(
                "Group {name} has no committed offset in {partitions}, so its lag there is between 0 and {records}.{remedy}"
            );
        }
        if group.coverage.has_hidden_topics {
            complain!("WARN the lag of group {name} is unknown, because it needs Describe on all its topics");
        }
    }
}

fn describe_stall(stall: &Stall) -> String {
    let waited = span(MAX_COMMIT_INTERVAL_MS);
    match stall.cause {
        StallCause::NoProgress if stall.committed.is_none() => {
            format!("stalled: records have waited for {waited}, and no offset has ever been committed")
        }
        StallCause::NoProgress => format!("stalled: records have waited for {waited} without progress"),
        StallCause::NoMembers => "records are waiting, and the group has no members".to_owned(),
        StallCause::OpenTransaction(offset) => format!(
            "an open transaction at offset {offset} has blocked read_committed consumers for {waited}; \
             `raftsman groups describe` names its producer"
        ),
    }
}

/// Corrects the lags, the smallest first. Returns the partitions that could not be scanned, with the reason.
async fn scan(client: &Client, lags: &mut GroupLags) -> BTreeMap<TopicPartition, String> {
    let deadline = Instant::now() + SCAN_TIMEOUT;
    let mut behind = Vec::from_iter(lags.unread.iter_mut().filter(|(_, lag)| lag.has_records()));
    behind.sort_by_key(|(_, lag)| lag.records);
    // One request for all topics. Each scan would otherwise ask for its own, and again for all earlier ones.
    let topics = Vec::from_iter(behind.iter().map(|((at, _), _)| &*at.topic));
    if !topics.is_empty()
        && let Err(error) = client.refresh(client.metadata().version, &topics).await
    {
        tracing::debug!("the scans have to find their leaders themselves: {error}");
    }
    let ends = &lags.ends;
    let scans = behind.into_iter().map(async |((at, _), lag)| {
        let end = *ends.get(at)?;
        let scanning = client.scan_lag(at, end - lag.records?..end);
        let why = match tokio::time::timeout_at(deadline.into(), scanning).await {
            Ok(Ok(scanned)) => {
                *lag = lag.corrected(scanned, WallTime::from(SystemTime::now()));
                return None;
            }
            Ok(Err(error)) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
                "recognizing them needs Read on the topic".to_owned()
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => "reading the records took too long".to_owned(),
        };
        Some((at.clone(), why))
    });
    let failures: Vec<_> = futures::stream::iter(scans).buffer_unordered(MAX_CONCURRENT_SCANS).collect().await;
    failures.into_iter().flatten().collect()
}

pub async fn list(client: &Client, check: StallCheck, format: Format) -> Result<(), Failure> {
    let listings = client.list_groups(&[], &[]).await?;
    let survey = Survey::with_check(client, any_group::ask_all(client, &listings).await, check).await?;
    let groups: BTreeMap<_, _> = survey.groups.iter().map(|group| (&group.described.group_id, group)).collect();
    let row = |it: &GroupListing| {
        let group = groups.get(&it.group_id);
        let lag = group.map_or(LagBounds::UNKNOWN, |group| survey.lags.total(group));
        let row = json!({
            "group": it.group_id,
            "type": Kind::of(it).name(),
            "protocol": it.protocol_type,
            "state": it.state,
            "group_protocol": Some(it.group_type.to_lowercase()).filter(|name| !name.is_empty()),
            "redrives_of": group.and_then(|group| group.redriven_queue()),
        });
        let row = with_lag(lag, row);
        match group {
            Some(group) => survey.with_problems(group, row),
            None => row,
        }
    };
    let titles = ["GROUP", "TYPE", "PROTOCOL", "STATE", "LAG", "GROUP-PROTOCOL", "REDRIVES-OF"];
    format.rows(&titles, &Vec::from_iter(listings.iter().map(row)));
    survey.conclude()?;
    check_all_listed(client).await?;
    if check.check_stalls {
        check_all_groups_visible(client).await?;
        check_all_described(client, &listings, &survey.groups).await?;
    }
    match survey.completeness {
        // The list of groups is complete without their lag.
        Err(failure) if !check.check_stalls => complain!("WARN {failure}"),
        completeness => completeness?,
    }
    Ok(())
}

/// A group that was deleted during the check does not count.
async fn check_all_described(client: &Client, listings: &[GroupListing], groups: &[Group]) -> Result<(), Failure> {
    let whole = groups.iter().filter(|group| !group.coverage.has_hidden_topics);
    let whole = BTreeSet::from_iter(whole.map(|group| &group.described.group_id));
    let mut unchecked = Vec::from_iter(listings.iter().map(|it| &it.group_id).filter(|name| !whole.contains(name)));
    if !unchecked.is_empty() {
        let existing = client.list_groups(&[], &[]).await?;
        unchecked.retain(|name| existing.iter().any(|it| it.group_id == **name));
    }
    if unchecked.is_empty() {
        return Ok(());
    }
    let names = printable(&listed(unchecked, 10));
    Err(Failure::Message(format!("not checked, because the groups or their topics cannot be described: {names}")))
}

/// Brokers list only the groups that they coordinate.
pub async fn check_all_listed(client: &Client) -> Result<(), Failure> {
    let topics = client.describe_topics(Some(&["__consumer_offsets"])).await?.topics;
    if topics.values().flat_map(|topic| &topic.partitions).any(|partition| partition.leader.is_none()) {
        let why = "groups may be missing, because a partition of __consumer_offsets is offline; see `raftsman health`";
        return Err(Failure::Message(why.to_owned()));
    }
    Ok(())
}

pub async fn describe(client: &Client, group: Group, check: StallCheck, format: Format) -> Result<(), Failure> {
    let survey = Survey::with_check(client, vec![group], check).await?;
    let sections = [
        ("partitions", &["TOPIC", "PARTITION", "OFFSET", "END-OFFSET", "LAG", "CLIENT-IDS"][..]),
        ("waiting", &["TOPIC", "PARTITION", "BACKOFF", "DELAYED", "BLOCKED"]),
        ("members", &["MEMBER-ID", "CLIENT-ID", "HOST", "PARTITION-COUNT"]),
    ];
    for group in &survey.groups {
        let mut described = survey.with_problems(group, description(group, &survey.lags));
        let causes = Causes::find(client, group, &survey.lags).await;
        causes.add_to(&mut described);
        format.sections(&described, &["GROUP", "TYPE", "STATE", "COORDINATOR", "LAG"], &sections);
        causes.warn(&group.described.group_id);
        if !check.check_stalls && !format.json {
            point_out_old_records(group, &survey.lags);
        }
    }
    survey.conclude()?;
    if check.check_stalls && survey.groups.iter().any(|group| group.coverage.has_hidden_topics) {
        return Err(Failure::Message("the topics that you may not describe were not checked".to_owned()));
    }
    survey.completeness
}

/// One observation cannot tell a stalled group from one that is catching up.
fn point_out_old_records(group: &Group, lags: &GroupLags) {
    let due = group.committed.keys().filter(|at| lags.has_due_records(group, at));
    let mut old = Vec::from_iter(due.filter_map(|at| Some((at, lags.age_ms(group, at)?))));
    old.retain(|(_, age_ms)| *age_ms >= MAX_COMMIT_INTERVAL_MS);
    if !old.is_empty() {
        let old = listed(old.iter().map(|(at, age_ms)| format!("{at} ({})", span(*age_ms))), 5);
        complain!("Old records are unread in {old}. Add --check-stalls to see whether the group makes progress.");
    }
}

fn description(group: &Group, lags: &GroupLags) -> Value {
    let mut readers: BTreeMap<&TopicPartition, Vec<&str>> = BTreeMap::new();
    readers.extend(group.partitions().into_iter().map(|at| (at, Vec::new())));
    for member in &group.described.members {
        for at in &member.assignment {
            readers.entry(at).or_default().push(&member.client_id);
        }
    }
    let partitions = readers.iter().map(|(&at, clients)| {
        let partition = json!({
            "topic": &*at.topic,
            "partition": at.partition,
            "offset": group.committed.get(at).map(|committed| committed.offset),
            "end_offset": lags.ends.get(at),
            "time_lag_ms": lags.age_ms(group, at),
            "client_ids": clients,
        });
        with_lag(lags.lag(group, at), partition)
    });
    let described = json!({
        "group": group.described.group_id,
        "type": group.type_name(),
        "state": group.described.state,
        "coordinator": group.described.coordinator,
        "partitions": partitions.collect::<Value>(),
        "members": group.described.members.iter().map(member).collect::<Value>(),
        "waiting": group.waiting.iter().map(|(at, records)| waiting(at, *records)).collect::<Value>(),
    });
    with_lag(lags.total(group), described)
}

/// Adds `lag`, and its bounds if it is not exact.
fn with_lag(bounds: LagBounds, mut object: Value) -> Value {
    object["lag"] = bounds.exact().into();
    if bounds.exact().is_none() {
        object["min_lag"] = bounds.min.into();
        object["max_lag"] = bounds.max.into();
    }
    object
}

/// The records that a share group cannot receive yet.
pub fn waiting(at: &TopicPartition, records: Option<WaitingRecords>) -> Value {
    json!({
        "topic": &*at.topic,
        "partition": at.partition,
        "backoff": records.map(|it| it.backoff),
        "delayed": records.map(|it| it.delayed),
        "blocked": records.map(|it| it.blocked),
    })
}

pub fn member(it: &GroupMember) -> Value {
    json!({
        "member_id": it.member_id,
        "client_id": it.client_id,
        "host": it.host,
        "partition_count": it.assignment.len(),
    })
}
