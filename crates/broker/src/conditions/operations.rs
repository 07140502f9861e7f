//! What the broker, or its clients, retry until it works.

use raftsman_conditions::Operation;
use raftsman_conditions::table::{COORDINATOR_FAILING, TASK_FAILING};
use raftsman_types::Recurrence;

/// An internal topic cannot be changed while a broker restarts.
const OF_INTERNAL_TOPICS: Recurrence = Recurrence::of_seconds(120, 60);

pub(crate) static REGISTER: Operation = Operation::new("register with the active controller");
pub(crate) static AUTO_CREATE: Operation = Operation::new("auto-create {}");
pub(crate) static ALLOCATE_PRODUCER_ID: Operation =
    Operation { is_quiet: true, ..Operation::new("allocate a producer ID") };
pub(crate) static ADD_REPLICAS: Operation =
    Operation { kind: Some(&TASK_FAILING), recurrence: OF_INTERNAL_TOPICS, ..Operation::new("add replicas to {}") };
pub(crate) static RAISE_MIN_ISR: Operation = Operation { action: "raise min.insync.replicas of {}", ..ADD_REPLICAS };

pub(crate) static LOAD_COORDINATOR: Operation =
    Operation { kind: Some(&COORDINATOR_FAILING), is_quiet: true, ..Operation::new("load the coordinator of {}") };
pub(crate) static WRITE_MARKERS: Operation =
    Operation { action: "write transaction markers to {}", ..LOAD_COORDINATOR };
pub(crate) static APPEND_COORDINATOR: Operation = Operation::new("write the coordinator's records to {}");
pub(crate) static COMMIT_COORDINATOR: Operation = Operation::new("commit the coordinator's records in {}");

pub(crate) static PRUNE_SHARE_STATE: Operation = Operation::new("prune {}");
pub(crate) static STORE_SHARE_STATE: Operation = Operation::new("store the state of {}");
pub(crate) static REPORT_SHARE_PROGRESS: Operation = Operation::new("have {} measure the backlog of share groups");
pub(crate) static LOOK_UP_JOBS: Operation =
    Operation::new("look up the queues' positions in {}, so its retention waits");
pub(crate) static WRITE_DEAD_LETTERS: Operation = Operation::new("write the dead letters of {}");
pub(crate) static COPY_DEAD_LETTER: Operation = Operation::new("copy the key and value into a dead letter of {}");
pub(crate) static SPREAD_JOBS: Operation = Operation::new("give idle workers the jobs that wait for {}");
