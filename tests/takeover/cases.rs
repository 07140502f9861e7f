use raftsman_testkit::NEWEST_KAFKA as KAFKA_4_4;

use super::layout::Extra::{DynamicQuorum, MetadataDirectory, Snapshots, TwoLogDirectories};
use super::layout::Layout;
use super::layout::Shape::{OneNode, ThreeAndThree, ThreeCombined};
use super::nodes::End::{Killed, Stopped};
use super::scenario::{there_and_back, with_one_kafka_left_running};

const KAFKA_3_3: &str = "3.3.2";
const KAFKA_3_9: &str = "3.9.1";

#[test]
#[ignore = "needs Java"]
fn kafka_4_4_one_node_stopped() {
    there_and_back(Layout { release: KAFKA_4_4, shape: OneNode, extras: &[Snapshots] }, Stopped);
}

#[test]
#[ignore = "long: starts three nodes of Kafka twice"]
fn a_kafka_that_still_runs_stops_the_takeover() {
    with_one_kafka_left_running(Layout { release: KAFKA_4_4, shape: ThreeCombined, extras: &[] });
}

macro_rules! long_cases {
    ($($name:ident: $release:expr, $shape:expr, $end:expr, $extras:expr;)*) => {$(
        #[test]
        #[ignore = "long: starts a cluster of Kafka twice"]
        fn $name() {
            there_and_back(Layout { release: $release, shape: $shape, extras: &$extras }, $end);
        }
    )*};
}

long_cases! {
    kafka_3_3_one_node_stopped: KAFKA_3_3, OneNode, Stopped, [TwoLogDirectories];
    kafka_3_3_one_node_killed: KAFKA_3_3, OneNode, Killed, [Snapshots];
    kafka_3_3_three_combined_stopped: KAFKA_3_3, ThreeCombined, Stopped, [Snapshots, MetadataDirectory];
    kafka_3_3_three_combined_killed: KAFKA_3_3, ThreeCombined, Killed, [];
    kafka_3_3_three_and_three_stopped: KAFKA_3_3, ThreeAndThree, Stopped, [];
    kafka_3_9_one_node_stopped: KAFKA_3_9, OneNode, Stopped, [];
    kafka_3_9_one_node_killed: KAFKA_3_9, OneNode, Killed, [DynamicQuorum, MetadataDirectory];
    kafka_3_9_three_combined_stopped: KAFKA_3_9, ThreeCombined, Stopped, [DynamicQuorum, TwoLogDirectories];
    kafka_3_9_three_and_three_stopped: KAFKA_3_9, ThreeAndThree, Stopped, [Snapshots];
    kafka_3_9_three_and_three_killed: KAFKA_3_9, ThreeAndThree, Killed, [TwoLogDirectories];
    kafka_4_4_one_node_killed: KAFKA_4_4, OneNode, Killed, [TwoLogDirectories, MetadataDirectory];
    kafka_4_4_three_combined_stopped: KAFKA_4_4, ThreeCombined, Stopped, [];
    kafka_4_4_three_combined_killed: KAFKA_4_4, ThreeCombined, Killed, [DynamicQuorum, Snapshots];
    kafka_4_4_three_and_three_stopped: KAFKA_4_4, ThreeAndThree, Stopped, [DynamicQuorum, TwoLogDirectories];
    kafka_4_4_three_and_three_killed: KAFKA_4_4, ThreeAndThree, Killed, [MetadataDirectory];
}
