//! A queue with `durability=written` loses jobs that a worker has finished, while its position survives.

use std::time::Duration;

use raftsman_client::OffsetAt;
use raftsman_testkit::disk_faults::{DiskCall, DiskFault, DiskFiles};
use raftsman_testkit::{Need, WAIT_TIMEOUT, require};
use serde_json::json;

use super::machines::{MachineOptions, Machines};
use crate::links::rig::{Side, at};
use crate::links::streams::share;
use crate::queues::rig::wait_for_numbers;

const JOBS_DIRECTORY: &str = "jobs-directory";

/// The coordinators get the first log directory and the queue a second one, so that only the jobs' flushes can stall.
fn create_queue_in_own_directory(machines: &mut Machines, side: &Side) {
    side.run("queues create first -p 1");
    let directories = [machines.data_of(0), machines.disks[0].path().join(JOBS_DIRECTORY)];
    machines.cluster.nodes[0].stop(WAIT_TIMEOUT);
    machines.cluster.nodes[0].set("log.dirs", &directories.map(|path| path.display().to_string()).join(","));
    machines.cluster.start_nodes();
    side.run("queues create jobs -p 1 --job-timeout 5m");
    side.write("jobs", "flushed");
    side.run("topics alter jobs -c durability=written");
}

#[test]
#[ignore = "needs root"]
fn the_jobs_after_a_power_loss_are_delivered() {
    require(&[Need::Root]);
    let options = MachineOptions { nodes: 1, sync_delay: Some(Duration::ZERO), ..MachineOptions::default() };
    let mut machines = Machines::start(options);
    let side = Side(machines.cluster.access());
    create_queue_in_own_directory(&mut machines, &side);
    assert_eq!(share(&side, "jobs", 1), [0]);
    machines.cluster.disks[0].add_fault(DiskFault::Stalled(DiskCall::Flush, DiskFiles::Under(JOBS_DIRECTORY)));
    side.write("jobs", "lost lost");
    assert_eq!(share(&side, "jobs", 2), [1, 2]);
    machines.cut(&[0], || false);
    machines.cluster.disks[0].repair();
    machines.power_on(&[0]);
    machines.cluster.wait_until_complete();
    assert_eq!(side.offset(&at("jobs", 0), OffsetAt::Latest), 1, "the power loss costs the finished jobs");

    side.write("jobs", "a b c");
    wait_for_numbers(&side, json!({ "unfinished": 3 }));
    assert_eq!(share(&side, "jobs", 3), [1, 2, 3]);
}
