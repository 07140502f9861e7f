//! Tests the error codes of the group APIs. Each case is a one-line request that causes the error.

use std::time::Duration;

use crate::harness::script::{Line, show};
use crate::harness::{Bench, RequestOutcome, Seen};
use raftsman_coordinator::groups::CoordinatorConfig;
use raftsman_coordinator::runtime::RequestId;
use raftsman_types::ErrorCode;

/// Creates a bench with two groups. Group `g` is in generation 1, with the static member `i~1` as leader and the
/// dynamic member `c~2`. Group `s` only stores offsets.
fn bench() -> Bench {
    let mut bench = Bench::new(CoordinatorConfig {
        initial_rebalance_delay: Duration::from_millis(10),
        max_size: 2,
        offset_metadata_max_bytes: 3,
        ..CoordinatorConfig::default()
    });
    for line in ["join g v=5 instance=i protocols=range:A", "join g v=3 protocols=range:B"] {
        run(&mut bench, line);
    }
    bench.pass_to(1_000);
    for line in
        ["sync g v=3 member=i~1 instance=i assign=i~1:x,c~2:y", "sync g v=3 member=c~2", "commit s offsets=t-0:1"]
    {
        run(&mut bench, line);
    }
    bench
}

/// Sends the request in a transcript line. Returns the formatted response, or `waits` if the response is deferred.
fn run(bench: &mut Bench, line: &str) -> String {
    let parsed = Line::parse(line);
    let request = parsed.request().unwrap_or_else(|| panic!("{line} is no request"));
    let (id, seen) = bench.ask(parsed.number("v", 4), "c", &request);
    let own = seen.iter().map(show).find_map(|text| Some(text.strip_prefix(&format!("#{} ", id.0))?.to_owned()));
    own.unwrap_or_else(|| "waits".to_owned())
}

/// Each case is a request as a transcript line, and a text that the response must contain.
const CASES: &[(&str, &str)] = &[
    // INVALID_GROUP_ID: membership requests need a group id, but offset commits and fetches accept an empty id.
    ("join session=10000 protocols=range:A", "INVALID_GROUP_ID"),
    ("heartbeat member=m", "INVALID_GROUP_ID"),
    ("sync member=m", "INVALID_GROUP_ID"),
    ("leave v=2 member=m", "INVALID_GROUP_ID"),
    ("commit offsets=t-0:1", "t-0:NONE"),
    ("fetch", "fetch NONE"),
    // INVALID_SESSION_TIMEOUT
    ("join n session=5999 protocols=range:A", "INVALID_SESSION_TIMEOUT"),
    ("join n session=1800001 protocols=range:A", "INVALID_SESSION_TIMEOUT"),
    // INCONSISTENT_GROUP_PROTOCOL
    ("join n v=3", "INCONSISTENT_GROUP_PROTOCOL"),
    ("join n v=3 type= protocols=range:A", "INCONSISTENT_GROUP_PROTOCOL"),
    ("join g member=c~2 type=connect protocols=range:A", "INCONSISTENT_GROUP_PROTOCOL"),
    ("join g member=c~2 protocols=other:A", "INCONSISTENT_GROUP_PROTOCOL"),
    ("sync g v=5 member=c~2", "INCONSISTENT_GROUP_PROTOCOL"),
    ("sync g v=5 member=c~2 type=connect protocol=range", "INCONSISTENT_GROUP_PROTOCOL"),
    // MEMBER_ID_REQUIRED, from version 4 on and for dynamic members only
    ("join n v=4 protocols=range:A", "MEMBER_ID_REQUIRED"),
    ("join n v=3 protocols=range:A", "waits"),
    ("join n v=5 instance=i protocols=range:A", "waits"),
    // UNKNOWN_MEMBER_ID
    ("join n member=m protocols=range:A", "UNKNOWN_MEMBER_ID"),
    ("join g member=m protocols=range:A", "GROUP_MAX_SIZE_REACHED"),
    ("join g member=c~2 instance=j protocols=range:A", "UNKNOWN_MEMBER_ID"),
    ("sync n member=m", "UNKNOWN_MEMBER_ID"),
    ("sync g member=m", "UNKNOWN_MEMBER_ID"),
    ("heartbeat n member=m", "UNKNOWN_MEMBER_ID"),
    ("heartbeat g member=m", "UNKNOWN_MEMBER_ID"),
    ("leave g v=1 member=m", "UNKNOWN_MEMBER_ID"),
    ("leave g v=3 members=-:j", "UNKNOWN_MEMBER_ID"),
    ("commit g generation=1 member=m offsets=t-0:1", "UNKNOWN_MEMBER_ID"),
    ("commit g offsets=t-0:1", "UNKNOWN_MEMBER_ID"),
    // FENCED_INSTANCE_ID
    ("join g member=i~9 instance=i protocols=range:A", "FENCED_INSTANCE_ID"),
    ("sync g member=i~9 instance=i", "FENCED_INSTANCE_ID"),
    ("heartbeat g member=i~9 instance=i", "FENCED_INSTANCE_ID"),
    ("commit g generation=1 member=i~9 instance=i offsets=t-0:1", "FENCED_INSTANCE_ID"),
    ("leave g v=3 members=i~9:i", "FENCED_INSTANCE_ID"),
    // ILLEGAL_GENERATION
    ("sync g generation=2 member=c~2", "ILLEGAL_GENERATION"),
    ("heartbeat g generation=0 member=c~2", "ILLEGAL_GENERATION"),
    ("commit g generation=2 member=c~2 offsets=t-0:1", "ILLEGAL_GENERATION"),
    ("commit n v=8 generation=0 member=m offsets=t-0:1", "ILLEGAL_GENERATION"),
    // GROUP_ID_NOT_FOUND is returned only if the group has neither members nor offsets.
    ("commit n v=9 generation=0 member=m offsets=t-0:1", "GROUP_ID_NOT_FOUND"),
    ("commit v=10 generation=0 member=m offsets=t-0:1", "GROUP_ID_NOT_FOUND"),
    ("commit s v=9 generation=0 member=m offsets=t-0:1", "UNKNOWN_MEMBER_ID"),
    // GROUP_MAX_SIZE_REACHED
    ("join g v=3 protocols=range:A", "GROUP_MAX_SIZE_REACHED"),
    // OFFSET_METADATA_TOO_LARGE
    ("commit s offsets=t-0:1 metadata=1234", "OFFSET_METADATA_TOO_LARGE"),
    ("commit s offsets=t-0:1 metadata=123", "t-0:NONE"),
    ("commit s offsets=t-0:1 metadata=äö水", "t-0:NONE"),
    ("commit s offsets=t-0:1 metadata=𝄞𝄞", "OFFSET_METADATA_TOO_LARGE"),
    // GROUP_SUBSCRIBED_TO_TOPIC is returned unless the coordinator knows that no member subscribes to the topic.
    ("forget g topics=t:0", "t-0:GROUP_SUBSCRIBED_TO_TOPIC"),
    ("forget s topics=t:0", "t-0:NONE"),
    ("forget s topics=other:0", "other-0:NONE"),
    // NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND
    ("forget n topics=t:0", "GROUP_ID_NOT_FOUND"),
    ("forget topics=t:0", "INVALID_GROUP_ID"),
    ("delete g", "NON_EMPTY_GROUP"),
    ("delete n", "GROUP_ID_NOT_FOUND"),
    ("delete s", "delete NONE"),
    ("describe n v=5", "NONE Dead"),
    ("describe n v=6", "GROUP_ID_NOT_FOUND Dead"),
];

#[test]
fn every_error_has_its_cause() {
    for (line, expected) in CASES {
        let response = run(&mut bench(), line);
        assert!(response.contains(expected), "{line}: {response}, not {expected}");
    }
}

/// The expected errors are ones that the Java consumer retries. It treats unexpected errors from these APIs as fatal.
#[test]
fn a_coordinator_that_is_not_ready_returns_only_retriable_errors() {
    let (loading, unavailable) = (ErrorCode::CoordinatorLoadInProgress, ErrorCode::CoordinatorNotAvailable);
    let cases = [
        ("heartbeat g member=m", loading, "heartbeat NONE"),
        ("heartbeat g member=m", unavailable, "heartbeat COORDINATOR_NOT_AVAILABLE"),
        ("sync g member=m", loading, "sync REBALANCE_IN_PROGRESS"),
        ("sync g member=m", unavailable, "sync COORDINATOR_NOT_AVAILABLE"),
        ("fetch g", loading, "fetch COORDINATOR_LOAD_IN_PROGRESS"),
        ("fetch g", unavailable, "fetch NOT_COORDINATOR"),
        ("commit g offsets=t-0:1", loading, "commit t-0:COORDINATOR_LOAD_IN_PROGRESS"),
    ];
    for (line, error, expected) in cases {
        let request = Line::parse(line).request().expect("a request");
        let rejection = RequestOutcome::Reply(Box::new(request.rejection(3, error)));
        assert_eq!(show(&Seen::Responded(RequestId(1), rejection)), format!("#1 {expected}"), "{line}, {error}");
    }
}

#[test]
fn a_rebalance_is_told_to_everyone_who_asks() {
    let mut bench = bench();
    // The leader starts a rebalance, and the other member has not rejoined yet.
    assert_eq!(run(&mut bench, "join g member=i~1 instance=i protocols=range:A"), "waits");
    for line in ["heartbeat g member=c~2", "sync g member=c~2"] {
        assert!(run(&mut bench, line).contains("REBALANCE_IN_PROGRESS"), "{line}");
    }
    // The member may commit offsets until it rejoins. After that, commits fail until the leader has sent the
    // assignment.
    assert!(run(&mut bench, "commit g generation=1 member=c~2 offsets=t-0:1").contains("NONE"));
    run(&mut bench, "join g member=c~2 protocols=range:B");
    let commit = "commit g generation=2 member=c~2 offsets=t-0:2";
    assert!(run(&mut bench, commit).contains("REBALANCE_IN_PROGRESS"));
    run(&mut bench, "sync g generation=2 member=i~1 instance=i");
    assert!(run(&mut bench, commit).contains("NONE"));
}
