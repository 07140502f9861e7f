//! Record search (backward from the end, or forward from an offset or time) and live tailing.
//!
//! Results are paginated: each response takes about a second and has a cursor for the next request.
//! The page can thus show progress, and a search ends when the page stops requesting.

mod content;
mod filter;
mod internal;
mod needle;
mod scan;
mod search;
mod single;
mod view;

use std::collections::BTreeMap;
use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use content::Layout;
use filter::Filter;
use raftsman_client::scan::Direction;
pub(super) use raftsman_client::scan::Status;
use raftsman_client::{Client, OffsetAt};
use raftsman_env::time::{Instant, sleep, timeout};
use raftsman_http::query::Query;
use raftsman_http::response::{Failure, HandlerResult, Json};
use raftsman_http::schemas::{Decoder, Schemas};
use raftsman_types::TopicPartition;
use scan::{Scan, Search};
use serde_json::{Value, json};
pub(super) use single::{Place, brief, find};
pub(crate) use single::{part, record};
use tokio::sync::{Semaphore, SemaphorePermit};
use view::Detail;

use crate::schemas::visible_schemas;
use crate::user::ConsoleUser;
use crate::{Shared, topics};

/// Records in one response, if the page does not ask for another number, and at most.
const RECORDS: usize = 50;
const MAX_RECORDS: usize = 500;
/// How long one part of a search takes at most, apart from the requests that are under way.
const PART: Duration = Duration::from_millis(1_200);
const SLICE: Duration = Duration::from_millis(250);
/// How long a page that follows a topic waits for the next record before it asks again.
const TAIL: Duration = Duration::from_secs(15);
/// Pause between two checks for new records.
const TAIL_PAUSE: Duration = Duration::from_millis(250);
/// How long a search waits for others to end.
const TURN: Duration = Duration::from_secs(10);

/// Limits that all users of this console share.
pub(super) struct Turns {
    pub(super) searches: Semaphore,
    tails: Semaphore,
}

impl Default for Turns {
    fn default() -> Turns {
        Turns { searches: Semaphore::new(4), tails: Semaphore::new(32) }
    }
}

impl Turns {
    pub async fn take(turns: &Semaphore) -> Result<SemaphorePermit<'_>, Failure> {
        let busy = || {
            let message = "too many concurrent searches or checks on this node: stop a search, or use the console of another node";
            Failure::new(StatusCode::SERVICE_UNAVAILABLE, message)
        };
        timeout(TURN, turns.acquire()).await.ok().and_then(Result::ok).ok_or_else(busy)
    }
}

/// Where a search starts.
#[derive(Debug, Clone, PartialEq)]
enum Start {
    Newest,
    Oldest,
    Offset(i64),
    Time(i64),
    /// Only what comes from now on.
    Next,
    /// Where an earlier part stopped, by partition.
    Cursor(Direction, BTreeMap<i32, i64>),
}

impl Start {
    fn of(query: &Query) -> Result<Start, Failure> {
        if let Some(cursor) = query.get("cursor") {
            let malformed = || Failure::bad_request("the cursor is malformed: start the search again");
            return parse_cursor(cursor).ok_or_else(malformed);
        }
        let number = |name: &str| Ok::<_, Failure>(query.number(name)?.unwrap_or(0));
        match query.get("start").unwrap_or("newest") {
            "newest" => Ok(Start::Newest),
            "oldest" => Ok(Start::Oldest),
            "offset" => Ok(Start::Offset(number("offset")?)),
            "time" => Ok(Start::Time(number("time")?)),
            "live" => Ok(Start::Next),
            other => {
                Err(Failure::bad_request(format!("start must be newest, oldest, offset, time or live, not {other:?}")))
            }
        }
    }

    fn direction(&self) -> Direction {
        match self {
            Start::Newest | Start::Cursor(Direction::Back, _) => Direction::Back,
            _ => Direction::Forward,
        }
    }
}

/// Parses `back,0:17,2:5`.
fn parse_cursor(text: &str) -> Option<Start> {
    let (direction, positions) = text.split_once(',').unwrap_or((text, ""));
    let direction = match direction {
        "back" => Direction::Back,
        "forward" => Direction::Forward,
        _ => return None,
    };
    let position = |pair: &str| pair.split_once(':').and_then(|(p, o)| Some((p.parse().ok()?, o.parse().ok()?)));
    let positions = positions.split(',').filter(|pair| !pair.is_empty()).map(position).collect::<Option<_>>()?;
    Some(Start::Cursor(direction, positions))
}

fn cursor(scans: &[Scan], direction: Direction) -> String {
    let word = if direction == Direction::Back { "back" } else { "forward" };
    scans.iter().fold(word.to_owned(), |cursor, scan| {
        format!("{cursor},{}:{}", scan.cursor.at.partition, scan.resume_at(direction))
    })
}

/// A part of a search.
pub(crate) async fn records(State(console): State<Shared>, user: ConsoleUser, query: Query) -> HandlerResult {
    let name = query.need("topic")?;
    let (topic_id, partitions) = partitions(&console, name, query.get("topic_id"), query.number("partition")?)?;
    let start = Start::of(&query)?;
    let search = Search {
        direction: start.direction(),
        filter: Filter::new(query.get("key"), query.get("text")).with_fields(query.get("filter"), query.get("zone"))?,
        layout: Layout::of(&query)?,
        detail: if query.get("export").is_some() { Detail::EXPORT } else { Detail::LIST },
        partition_bytes: search::RESULT_BYTES / partitions.len().max(1),
        limit: query.number("limit")?.unwrap_or(RECORDS).clamp(1, MAX_RECORDS),
        only_counts: query.get("count").is_some(),
        read_committed: query.get("isolation") != Some("uncommitted"),
        slice: SLICE,
    };
    let (client, schemas) = (&user.client, visible_schemas(&console, &user));
    let Json(mut part) = if query.get("tail").is_some() {
        let _turn = Turns::take(&console.turns.tails).await?;
        tail(client, schemas, partitions, start, &search, query.get("skip").is_some()).await
    } else {
        let _turn = Turns::take(&console.turns.searches).await?;
        let mut scans = scans(client, partitions, &start).await;
        let decoder = search.layout.decoder(schemas);
        let found = search::run(&mut scans, &search, client, &decoder, PART).await;
        respond(found, &scans, &search, &decoder)
    };
    // The topic may have been recreated during the search.
    topics::find_same(&console.metadata.load(), name, Some(&topic_id))?;
    part["topicId"] = topic_id.into();
    Ok(Json(part))
}

/// The topic's ID, and its partitions.
///
/// # Errors
/// The topic does not have the partition, or it has another ID than `shown`.
fn partitions(
    console: &Shared,
    topic: &str,
    shown: Option<&str>,
    only: Option<i32>,
) -> Result<(String, Vec<TopicPartition>), Failure> {
    let image = console.metadata.load();
    let topic = topics::find_same(&image, topic, shown)?;
    let at = |partition: i32| TopicPartition { topic: topic.name.clone(), partition };
    match only {
        None => Ok((topic.id.to_string(), topic.partitions.keys().copied().map(at).collect())),
        Some(only) if topic.partitions.contains_key(&only) => Ok((topic.id.to_string(), vec![at(only)])),
        Some(only) => {
            let last = topic.partitions.len().saturating_sub(1);
            Err(Failure::not_found(format!("topic {} has partitions 0 to {last}, and no partition {only}", topic.name)))
        }
    }
}

/// Looks up where each partition begins and ends, and where the search starts in it.
async fn scans(client: &Client, partitions: Vec<TopicPartition>, start: &Start) -> Vec<Scan> {
    let wanted = match start {
        Start::Time(time) => OffsetAt::Time((*time).max(0)),
        _ => OffsetAt::Earliest,
    };
    let (first, end, wanted) = tokio::join!(
        client.list_offsets(partitions.clone(), OffsetAt::Earliest),
        client.list_offsets(partitions.clone(), OffsetAt::Latest),
        async {
            if wanted == OffsetAt::Earliest {
                None
            } else {
                Some(client.resolve_position(partitions.clone(), wanted).await)
            }
        },
    );
    let scan = |at: TopicPartition| {
        let (first, end) = match (&first.get(&at), &end.get(&at)) {
            (Some(Ok(first)), Some(Ok(end))) => (first.map_or(0, |f| f.offset), end.map_or(0, |e| e.offset)),
            (Some(Err(error)), _) | (_, Some(Err(error))) => return unreadable(at, start, error.to_string()),
            _ => return unreadable(at, start, "its leader is not responding".to_owned()),
        };
        let position = match start {
            Start::Newest | Start::Next => end,
            Start::Oldest => first,
            Start::Offset(offset) => *offset,
            Start::Time(_) => match wanted.as_ref().and_then(|found| found.get(&at)) {
                Some(Ok((offset, _))) => *offset,
                Some(Err(error)) => return unreadable(at, start, error.to_string()),
                None => return unreadable(at, start, "its leader is not responding".to_owned()),
            },
            Start::Cursor(direction, positions) => {
                positions.get(&at.partition).copied().unwrap_or(if *direction == Direction::Back { end } else { first })
            }
        };
        let mut scan = scan_between(at, position, (first, end), start.direction());
        if let Start::Cursor(Direction::Forward, positions) = start {
            // These records were deleted before their turn.
            scan.skipped =
                positions.get(&scan.cursor.at.partition).map_or(0, |from| first.saturating_sub(*from).max(0));
        }
        scan
    };
    partitions.into_iter().map(scan).collect()
}

/// The first offset and the end come from two requests. Records may have been deleted between
/// them, or the topic created again, so the first may lie behind the end.
fn scan_between(at: TopicPartition, position: i64, (first, end): (i64, i64), direction: Direction) -> Scan {
    let first = first.min(end);
    Scan::new(at, position.clamp(first, end), if direction == Direction::Back { first } else { end })
}

/// A scan that stays where it is and says why.
fn unreadable(at: TopicPartition, start: &Start, why: String) -> Scan {
    let position = match start {
        Start::Cursor(_, positions) => positions.get(&at.partition).copied().unwrap_or(0),
        // The next part starts at the end that the partition then has.
        Start::Newest | Start::Next => i64::MAX,
        Start::Offset(offset) => *offset,
        Start::Oldest | Start::Time(_) => 0,
    };
    let mut scan = Scan::new(at, position, position);
    scan.failure = Some(why);
    scan
}

fn respond(found: Vec<Value>, scans: &[Scan], search: &Search, decoder: &Decoder<'_>) -> Json {
    let direction = search.direction;
    let is_done = scans.iter().all(|scan| scan.found.is_empty() && scan.cursor.is_done(direction));
    let failures = scans.iter().filter_map(|scan| Some(json!([scan.cursor.at.partition, scan.failure.as_ref()?])));
    Json(json!({
        "records": found,
        "cursor": cursor(scans, direction),
        "isDone": is_done,
        "searched": scans.iter().map(|scan| scan.examined().records).sum::<i64>(),
        "bytes": scans.iter().map(|scan| scan.examined().bytes).sum::<i64>(),
        "matches": scans.iter().map(|scan| scan.examined().matches).sum::<i64>(),
        "skipped": scans.iter().map(|scan| scan.skipped).sum::<i64>(),
        "isHeldBack": scans.iter().any(|scan| scan.cursor.is_held_back),
        "failures": failures.collect::<Vec<_>>(),
        "columns": search.layout.columns.iter().map(|path| &path.text).collect::<Vec<_>>(),
        "unseenFields": search.filter.unseen_fields(),
        "mismatches": search.filter.mismatches(),
        "schemaFailure": decoder.failure(),
    }))
}

/// Waits for records that fit. Without any, the response comes after a while and has only the cursor. The first
/// response comes at once, so that the page has a cursor from which to continue. `skips` passes over all but the
/// newest records.
async fn tail(
    client: &Client,
    schemas: Schemas<'_>,
    partitions: Vec<TopicPartition>,
    mut start: Start,
    search: &Search,
    skips: bool,
) -> Json {
    let deadline = Instant::now() + if start == Start::Next || skips { Duration::ZERO } else { TAIL };
    loop {
        let mut scans = scans(client, partitions.clone(), &start).await;
        if skips {
            skip_ahead(&mut scans, search.limit);
        }
        let decoder = search.layout.decoder(schemas);
        let found = search::run(&mut scans, search, client, &decoder, PART).await;
        let has_failed = decoder.failure().is_some() || scans.iter().any(|scan| scan.failure.is_some());
        let is_behind = scans.iter().any(|scan| scan.skipped > 0 || !scan.cursor.is_done(Direction::Forward));
        if !found.is_empty() || Instant::now() >= deadline || has_failed || is_behind {
            return respond(found, &scans, search, &decoder);
        }
        let positions = scans.iter().map(|scan| (scan.cursor.at.partition, scan.resume_at(Direction::Forward)));
        start = Start::Cursor(Direction::Forward, positions.collect());
        sleep(TAIL_PAUSE).await;
    }
}

/// Leaves each partition its share of the last `kept` offsets, and at least one.
fn skip_ahead(scans: &mut [Scan], kept: usize) {
    let behind = scans.iter().filter(|scan| scan.cursor.remaining() > 0).count();
    let share = i64::try_from(kept / behind.max(1)).unwrap_or(1).max(1);
    for scan in scans {
        let skipped = (scan.cursor.remaining() - share).max(0);
        scan.cursor.position += skipped;
        scan.skipped += skipped;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_is_read_as_it_was_written() {
        let at = |partition| TopicPartition { topic: "t".into(), partition };
        let scans = [Scan::new(at(0), 17, 0), Scan::new(at(2), 5, 0)];
        let text = cursor(&scans, Direction::Back);
        assert_eq!(text, "back,0:17,2:5");
        assert_eq!(parse_cursor(&text), Some(Start::Cursor(Direction::Back, [(0, 17), (2, 5)].into())));
        for bad in ["", "sideways,0:1", "back,0", "back,x:1"] {
            assert_eq!(parse_cursor(bad), None, "{bad}");
        }
    }

    #[test]
    fn a_partition_that_seems_to_begin_behind_its_end_is_empty() {
        for direction in [Direction::Back, Direction::Forward] {
            for position in [i64::MIN, 0, 5, i64::MAX] {
                let scan =
                    scan_between(TopicPartition { topic: "t".into(), partition: 0 }, position, (7, 3), direction);
                assert!(scan.cursor.is_done(direction) && scan.resume_at(direction) == 3, "{scan:?}");
            }
        }
    }

    #[test]
    fn a_start_is_named_by_words() {
        let start = |text: &str| Start::of(&Query::of(&format!("/?{text}").parse().unwrap()));
        assert_eq!(start("").unwrap(), Start::Newest);
        assert_eq!(start("start=offset&offset=12").unwrap(), Start::Offset(12));
        assert_eq!(start("start=time&time=1700000000000").unwrap(), Start::Time(1_700_000_000_000));
        assert!(
            start("start=middle").is_err() && start("start=offset&offset=x").is_err() && start("cursor=x").is_err()
        );
    }
}
