//! Tests that the cost of a request does not grow with the group. The cost is measured as peak memory, which is
//! independent of the hardware and reveals any copy of all members or topics.

use raftsman_coordinator::groups::CoordinatorConfig;
use raftsman_metadata::MetadataImage;

use crate::harness::script::Line;
use crate::harness::{Bench, consumer};
use crate::memory::measured;

/// Sends `line` once for each of `numbers`, with `{}` replaced by the number. Returns the lowest peak memory among the
/// last five requests.
fn cost(bench: &mut Bench, line: &str, numbers: std::ops::Range<usize>) -> usize {
    let costs = numbers.map(|number| {
        let request = Line::parse(&line.replace("{}", &number.to_string())).request().expect("a request");
        measured(|| bench.respond(1, "c", &request)).1
    });
    costs.collect::<Vec<_>>().into_iter().rev().take(5).min().expect("there are lines")
}

fn with_topic(image: &MetadataImage, name: &str) -> MetadataImage {
    consumer::change(image, &Line::parse(&format!("topic {name} partitions=40"))).expect("a topic")
}

#[test]
fn joins_and_heartbeats_cost_no_more_in_a_large_group() {
    let joins = [
        "beat g member=m{} topics=t,own{}",
        "beat g member=m{} regex=t.* instance=i{}",
        "share-beat g member=m{} topics=t,own{}",
        "thread g member=m{} reads=t",
        "thread g member=m{} reads=missing",
    ];
    for join in joins {
        let mut bench = Bench::new(CoordinatorConfig::default());
        bench.change_topics(with_topic(&MetadataImage::default(), "t"));
        let mut costs = |members: std::ops::Range<usize>| {
            let (last, joined) = (members.end, cost(&mut bench, join, members));
            // Before measuring heartbeats, let the group compute an assignment, and change a topic that it does not
            // read.
            bench.pass_to(bench.now_ms() + 4_000);
            cost(&mut bench, join, 0..2);
            bench.change_topics(with_topic(&bench.image, "x"));
            [joined, cost(&mut bench, join, last - 5..last)]
        };
        let (small, large) = (costs(0..40), costs(40..400));
        assert!(small.iter().zip(large).all(|(small, large)| large < 2 * small), "{join}: {small:?}, then {large:?}");
    }
}
