//! Upper bounds for the allocations and copies of the data path, summed over three nodes.

use raftsman_testkit::counts::CountedCluster;

#[test]
fn produce_and_fetch_stay_within_their_allocations_and_copies() {
    let nodes = CountedCluster::start();
    let small = nodes.topic(10, 1);
    let produce = nodes.count(1_100, |_| small.produce()).minimum;
    assert!(produce.allocations <= 120, "{produce:?}");
    // The first 100 batches have left the tail cache, and the last 100 are in it.
    for first in [0, 1_000] {
        let fetch = nodes.count(100, |batch| small.fetch(first + batch)).minimum;
        assert!(fetch.allocations <= 50, "from batch {first}: {fetch:?}");
    }

    let large = nodes.topic(1, 1_000);
    let produce = nodes.count(15, |_| large.produce()).minimum;
    assert!(produce.copied_bytes <= 3 * large.payload_bytes as u64, "{produce:?}");
    // These batches have left the tail cache.
    let fetch = nodes.count(13, |batch| large.fetch(batch)).minimum;
    assert!(fetch.copied_bytes < large.payload_bytes as u64 / 2, "{fetch:?}");
}
